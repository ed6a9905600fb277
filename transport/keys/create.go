package keys

import (
	"crypto/rand"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// toolsFile has the first administrator's credentials, for mqadmin and raftmq's own commands.
const toolsFile = "tools.yml"

// Files of a client's folder, beside ca.pem.
const (
	clientCertificateFile = "client.pem"
	clientKeyFile         = "client-key.pem"
)

// shared are the files that all nodes have in common, with their names in the folder that Create makes.
var shared = []struct {
	name, inNode string
	mode         os.FileMode
}{
	{authorityFile, authorityFile, 0o644},
	{gossipFile, gossipFile, 0o600},
	{clusterFile, clusterFile, 0o600},
	{toolsFile, administratorFile, 0o600},
	{tokenFile, tokenFile, 0o600},
	{metricsTokenFile, metricsTokenFile, 0o600},
}

// Node is a node that gets a folder: its id, and the hosts under which clients and other nodes reach it.
type Node struct {
	ID    string
	Hosts []string
}

// ErrExists: there is something already where a folder is to be made.
var ErrExists = errors.New("exists already")

// Create makes a certificate authority, the cluster's secrets, and a folder for each node, all in dir. It leaves
// nothing behind when it fails.
func Create(dir string, nodes []Node) error {
	return build(dir, func(dir string) error {
		now := time.Now()
		ca, err := newAuthority(now)
		if err != nil {
			return err
		}
		key, err := encodeKey(ca.key)
		if err != nil {
			return err
		}
		content := map[string][]byte{
			authorityFile:    encodeCertificate(ca.certificate),
			gossipFile:       randomKey(),
			clusterFile:      randomKey(),
			toolsFile:        []byte("accessKey: administrator\nsecretKey: " + rand.Text() + "\n"),
			tokenFile:        []byte(rand.Text() + "\n"),
			metricsTokenFile: []byte(rand.Text() + "\n"),
		}
		for _, f := range shared {
			if err := replaceFile(filepath.Join(dir, f.name), content[f.name], f.mode); err != nil {
				return err
			}
		}
		if err := replaceFile(filepath.Join(dir, authorityKeyFile), key, 0o600); err != nil {
			return err
		}
		for _, n := range nodes {
			if err := addNode(dir, filepath.Join(dir, n.ID), ca, n, now); err != nil {
				return err
			}
		}
		return nil
	})
}

// AddNode makes the folder of one more node in a folder that Create has made.
func AddNode(dir string, n Node) error {
	ca, err := readAuthority(dir)
	if err != nil {
		return err
	}
	return build(filepath.Join(dir, n.ID), func(node string) error { return addNode(dir, node, ca, n, time.Now()) })
}

// AddClient makes a folder with a client's certificate, its key, and the authority that signs nodes' certificates.
func AddClient(dir, name string) error {
	ca, err := readAuthority(dir)
	if err != nil {
		return err
	}
	return build(filepath.Join(dir, name), func(client string) error {
		authorities, err := readFile(filepath.Join(dir, authorityFile), true)
		if err != nil {
			return err
		}
		if err := replaceFile(filepath.Join(client, authorityFile), authorities, 0o644); err != nil {
			return err
		}
		return ca.write(client, clientCertificateFile, clientKeyFile, Node{ID: name}, time.Now(),
			x509.ExtKeyUsageClientAuth)
	})
}

// Renew gives a node's folder in dir a new certificate and key, for the same hosts.
func Renew(dir, nodeID string) error {
	ca, err := readAuthority(dir)
	if err != nil {
		return err
	}
	node := filepath.Join(dir, nodeID)
	old, err := readCertificate(node)
	if err != nil {
		return err
	}
	hosts := slices.Clone(old.DNSNames)
	for _, ip := range old.IPAddresses {
		hosts = append(hosts, ip.String())
	}
	return ca.issue(node, Node{nodeID, hosts}, time.Now())
}

// Nodes lists the nodes that have a folder in dir.
func Nodes(dir string) (ids []string, err error) {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if _, err := os.Stat(filepath.Join(dir, e.Name(), certificateFile)); err == nil {
			ids = append(ids, e.Name())
		}
	}
	return ids, err
}

// addNode fills a node's folder with its certificate and copies of what all nodes have.
func addNode(dir, node string, ca *authority, n Node, now time.Time) error {
	if err := os.MkdirAll(node, 0o700); err != nil {
		return err
	}
	for _, f := range shared {
		data, err := readFile(filepath.Join(dir, f.name), f.name == authorityFile)
		if err != nil {
			return err
		}
		if err := replaceFile(filepath.Join(node, f.inNode), data, f.mode); err != nil {
			return err
		}
	}
	if err := ca.issue(node, n, now); err != nil {
		return err
	}
	_, err := Read(node)
	return err
}

// build makes a folder under another name first, so that there is a whole one or none.
func build(dir string, fill func(dir string) error) error {
	if entries, err := os.ReadDir(dir); err == nil && len(entries) > 0 {
		return fmt.Errorf("%s %w", dir, ErrExists)
	} else if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	parent := filepath.Dir(dir)
	if err := os.MkdirAll(parent, 0o755); err != nil {
		return err
	}
	unfinished, err := os.MkdirTemp(parent, ".raftmq-security-*")
	if err != nil {
		return err
	}
	defer os.RemoveAll(unfinished) // no such folder once it is renamed
	if err := fill(unfinished); err != nil {
		return err
	}
	return os.Rename(unfinished, dir)
}

func randomKey() []byte { return keyText(NewKey("").Key) }
