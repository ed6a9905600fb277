package keys

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"raftmq/commitlog/platform"
	"raftmq/transport/api"

	"go.yaml.in/yaml/v3"
)

// Files of a node's folder.
const (
	authorityFile     = "ca.pem"
	certificateFile   = "node.pem"
	keyFile           = "node-key.pem"
	gossipFile        = "gossip.key"
	clusterFile       = "cluster.key"
	administratorFile = "administrator.yml"
	tokenFile         = "http.token"
	metricsTokenFile  = "metrics.token"
	modesFile         = "modes.yml" // may be absent
)

// nodeFiles are all files of a node's folder; those of public certificates may be read by everybody.
var nodeFiles = []struct {
	name   string
	public bool
}{
	{authorityFile, true}, {certificateFile, true}, {keyFile, false}, {gossipFile, false}, {clusterFile, false},
	{administratorFile, false}, {tokenFile, false}, {metricsTokenFile, false},
}

const (
	// maxFile bounds what is read of a file: a chain of certificates has a few KiB.
	maxFile        = 1 << 20
	clusterKeySize = 32
)

// Folder is the content of a node's folder. It does not change: a Watcher has the newest one.
type Folder struct {
	Dir string
	// Authorities sign nodes' certificates.
	Authorities *x509.CertPool
	// Certificate is this node's, with its private key and its Leaf.
	Certificate tls.Certificate
	// Ends is when Certificate expires, or an authority that it depends on if that is earlier.
	Ends time.Time
	// GossipKeys decrypt gossip; the first one encrypts.
	GossipKeys [][]byte
	// ClusterKeys are secrets of 32 bytes that only the nodes of the cluster have; the first one signs and seals.
	ClusterKeys [][]byte
	// Administrator is made by the leader when the cluster has no administrator.
	Administrator Credentials
	// Tokens open all HTTP pages, MetricsTokens the metrics only.
	Tokens, MetricsTokens []string

	// Modes were set by "raftmq security mode", and count in place of the node's settings.
	Modes api.SecurityModes

	files map[string][]byte // as read
	// checkNode is set by BindToNode.
	checkNode func(*Folder) error
}

// Credentials of a user, as in RocketMQ's tools.yml.
type Credentials struct {
	AccessKey string `yaml:"accessKey"`
	SecretKey string `yaml:"secretKey"`
}

// Read reads a node's folder. Its error names all that is missing or wrong, one line each.
func Read(dir string) (*Folder, error) {
	files := map[string][]byte{}
	var missing []string
	var errs []error
	for _, f := range nodeFiles {
		data, err := readFile(filepath.Join(dir, f.name), f.public)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			missing = append(missing, f.name)
		case err != nil:
			errs = append(errs, err)
		default:
			files[f.name] = data
		}
	}
	if data, err := readFile(filepath.Join(dir, modesFile), true); err == nil {
		files[modesFile] = data
	} else if !errors.Is(err, fs.ErrNotExist) {
		errs = append(errs, err)
	}
	if len(missing) > 0 {
		errs = append([]error{fmt.Errorf("%s is not a complete security folder: it has no %s", dir,
			strings.Join(missing, ", no "))}, errs...)
	}
	if len(errs) > 0 {
		return nil, errors.Join(errs...)
	}
	f, err := parse(files, time.Now())
	if err != nil {
		return nil, fmt.Errorf("%s: %w", dir, err)
	}
	f.Dir = dir
	return f, nil
}

// ReadCredentials reads a file in the format of RocketMQ's tools.yml.
func ReadCredentials(path string) (Credentials, error) {
	data, err := readFile(path, false)
	if err != nil {
		return Credentials{}, err
	}
	c, err := ParseCredentials(data)
	if err != nil {
		return Credentials{}, fmt.Errorf("%s: %w", path, err)
	}
	return c, nil
}

// readFile refuses a secret that every user of this machine can read, and any file that they can write.
func readFile(path string, public bool) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	st, err := f.Stat()
	switch mode := st.Mode().Perm(); {
	case err != nil:
		return nil, err
	case !st.Mode().IsRegular():
		return nil, fmt.Errorf("%s is no file", path)
	case st.Size() > maxFile:
		return nil, fmt.Errorf("%s has %d bytes, at most %d are expected", path, st.Size(), maxFile)
	case platform.Unix && !public && mode&0o007 != 0:
		return nil, fmt.Errorf("%s is a secret that every user of this machine can read (mode %04o): chmod o= %s", path,
			mode, path)
	case platform.Unix && mode&0o002 != 0:
		return nil, fmt.Errorf("%s can be changed by every user of this machine (mode %04o): chmod o-w %s", path, mode,
			path)
	}
	data := make([]byte, st.Size())
	n, err := f.ReadAt(data, 0)
	if n < len(data) {
		return nil, fmt.Errorf("read %s: %w", path, err)
	}
	return data, nil
}

// parse reads the content of a complete folder.
func parse(files map[string][]byte, now time.Time) (*Folder, error) {
	f := &Folder{Authorities: x509.NewCertPool(), files: files}
	if !f.Authorities.AppendCertsFromPEM(files[authorityFile]) {
		return nil, fmt.Errorf("%s has no certificate in PEM format", authorityFile)
	}
	var err error
	if f.Certificate, err = tls.X509KeyPair(files[certificateFile], files[keyFile]); err != nil {
		return nil, fmt.Errorf("%s and %s: %w", certificateFile, keyFile, err)
	}
	if err := f.Verify(f.Certificate.Certificate, now); err != nil {
		return nil, fmt.Errorf("%s is not a node certificate signed by an "+
			"authority in %s: %w", certificateFile, authorityFile,
			err)
	}
	f.Ends = f.ends(now)
	if f.GossipKeys, err = parseKeys(files[gossipFile], 16, 24, 32); err != nil {
		return nil, fmt.Errorf("%s: %w", gossipFile, err)
	}
	if f.ClusterKeys, err = parseKeys(files[clusterFile], clusterKeySize); err != nil {
		return nil, fmt.Errorf("%s: %w", clusterFile, err)
	}
	if f.Administrator, err = ParseCredentials(files[administratorFile]); err != nil {
		return nil, fmt.Errorf("%s: %w", administratorFile, err)
	}
	if f.Tokens, err = parseTokens(files[tokenFile]); err != nil {
		return nil, fmt.Errorf("%s: %w", tokenFile, err)
	}
	if f.MetricsTokens, err = parseTokens(files[metricsTokenFile]); err != nil {
		return nil, fmt.Errorf("%s: %w", metricsTokenFile, err)
	}
	if f.Modes, err = parseModes(files[modesFile]); err != nil {
		return nil, fmt.Errorf("%s: %w", modesFile, err)
	}
	return f, nil
}

// parseKeys reads base64 keys, one a line. Errors do not repeat them.
func parseKeys(data []byte, sizes ...int) (keys [][]byte, err error) {
	for n, line := range lines(data) {
		key, err := base64.StdEncoding.DecodeString(line)
		if err != nil {
			return nil, fmt.Errorf("line %d is not base64", n)
		}
		if !slices.Contains(sizes, len(key)) {
			return nil, fmt.Errorf("line %d is a key of %d bytes; allowed: %v", n, len(key), sizes)
		}
		keys = append(keys, key)
	}
	if len(keys) == 0 {
		return nil, errors.New("has no key")
	}
	return keys, nil
}

// minToken is the least length of a token: a shorter one could be guessed.
const minToken = 16

func parseTokens(data []byte) (tokens []string, err error) {
	for n, line := range lines(data) {
		if len(line) < minToken || strings.ContainsAny(line, " \t") {
			return nil, fmt.Errorf("line %d is not a token of at least %d characters without blanks", n, minToken)
		}
		tokens = append(tokens, line)
	}
	if len(tokens) == 0 {
		return nil, errors.New("has no token")
	}
	return tokens, nil
}

// lines visits the lines that are neither empty nor comments, with their numbers.
func lines(data []byte) func(yield func(int, string) bool) {
	return func(yield func(int, string) bool) {
		n := 0
		for line := range strings.Lines(string(data)) {
			n++
			if line = strings.TrimSpace(line); line != "" && line[0] != '#' && !yield(n, line) {
				return
			}
		}
	}
}

// ParseCredentials reads the content of a tools.yml. Its error follows the file's name.
func ParseCredentials(data []byte) (c Credentials, err error) {
	if len(data) == 0 {
		return Credentials{}, errors.New(`is empty; a shell empties the file after ">" before it runs a command, so ` +
			"write new keys with --output. The first administrator's are in administrator.yml on each node")
	}
	if err := yaml.Unmarshal(data, &c); err != nil {
		return Credentials{}, errors.New("is not YAML of the form accessKey: NAME, " +
			"secretKey: SECRET") // err may cite it
	}
	if c.AccessKey == "" || c.SecretKey == "" {
		return Credentials{}, errors.New("has no accessKey or no secretKey")
	}
	return c, nil
}
