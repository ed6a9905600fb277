package bucket

import (
	"errors"
	"regexp"

	"github.com/minio/minio-go/v7/pkg/encrypt"
)

// Encryptions says in words what Config.Encryption may be. The names are those of S3's header.
const Encryptions = "AES256, aws:kms, or aws:kms:KEY with the id, alias or ARN of a key"

var kmsEncryption = regexp.MustCompile(`^aws:kms(?::([!-~]+))?$`)

// CheckEncryption returns an error unless a text is one of Encryptions.
func CheckEncryption(text string) error {
	_, err := parseEncryption(text)
	return err
}

// parseEncryption returns nil for "", which leaves the encryption to the bucket's default.
func parseEncryption(text string) (encrypt.ServerSide, error) {
	switch kms := kmsEncryption.FindStringSubmatch(text); {
	case text == "":
		return nil, nil
	case text == "AES256":
		return encrypt.NewSSE(), nil
	case kms != nil:
		return encrypt.NewSSEKMS(kms[1], nil)
	}
	return nil, errors.New("allowed are " + Encryptions)
}
