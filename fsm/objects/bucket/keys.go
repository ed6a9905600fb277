package bucket

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"go.yaml.in/yaml/v3"
)

// Role is the value of Config.Keys that takes the AWS role of the pod, the container or the machine.
const Role = "aws-role"

var errKeys = errors.New("--bucket-keys")

func (c Config) credentials() *credentials.Credentials {
	if c.Keys == Role {
		return credentials.New(&credentials.IAM{Region: c.Region})
	}
	return credentials.New(keysFile(c.Keys))
}

// keysFile is read for each request, so keys can be replaced while a node runs.
type keysFile string

func (keysFile) IsExpired() bool { return true }

func (f keysFile) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	return f.Retrieve()
}

func (f keysFile) Retrieve() (credentials.Value, error) {
	text, err := os.ReadFile(string(f))
	if err != nil {
		return credentials.Value{}, fmt.Errorf("%w: %v", errKeys, err)
	}
	keys, err := parseKeys(text)
	if err != nil {
		return keys, fmt.Errorf(`%w: %s: %v; it needs the lines "accessKey: ..." and "secretKey: ...", and may have `+
			`"securityToken: ..."`, errKeys, string(f), err)
	}
	return keys, nil
}

// parseKeys quotes nothing in its errors, since any part of a mistyped file may be the secret.
func parseKeys(text []byte) (credentials.Value, error) {
	keys := credentials.Value{SignerType: credentials.SignatureV4}
	unread := map[string]*string{
		"accessKey":     &keys.AccessKeyID,
		"secretKey":     &keys.SecretAccessKey,
		"securityToken": &keys.SessionToken,
	}
	var file yaml.Node
	if yaml.Unmarshal(text, &file) != nil || len(file.Content) == 0 || file.Content[0].Kind != yaml.MappingNode {
		return keys, errors.New("it is not YAML with names and values")
	}
	for pair := range slices.Chunk(file.Content[0].Content, 2) {
		name, value := pair[0], pair[1]
		if unread[name.Value] == nil || value.Kind != yaml.ScalarNode {
			return keys, fmt.Errorf("line %d has an unknown or repeated name, or more than a text", name.Line)
		}
		if value.Tag != "!!null" {
			*unread[name.Value] = strings.TrimSpace(value.Value)
		}
		delete(unread, name.Value)
	}
	if keys.AccessKeyID == "" || keys.SecretAccessKey == "" {
		return keys, errors.New("a key is missing")
	}
	return keys, nil
}
