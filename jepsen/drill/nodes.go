package drill

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"time"

	"raftmq/jepsen"
	"raftmq/jepsen/cluster"
	"raftmq/jepsen/nemesis"
)

// nodeDrills are incidents of nodes and their machines.
func nodeDrills() []Drill {
	return []Drill{{
		Name:  "node-down",
		About: "one of three nodes dies",
		Signs: []Sign{
			{Alert: "RaftMQNodeDown", labels: onNode("n3"), status: `n3: no answer`},
			{Alert: "RaftMQOneFailureFromOutage", status: `stops if one more`},
		},
		cause: func(s *site) func() { return s.kill("n3") },
	}, {
		Name:       "no-leader",
		About:      "two of three nodes die",
		Signs:      []Sign{{Alert: "RaftMQNoLeader", status: `[Nn]o leader takes writes`}},
		leaderless: true,
		cause:      func(s *site) func() { return s.kill("n2", "n3") },
	}, {
		Name:  "directory-old",
		About: "a further broker group dies",
		Signs: []Sign{{
			Alert:  "RaftMQDirectoryOld",
			labels: map[string]string{"broker_group": "raftmq-a", "of_group": "b"},
			status: `the directory is old: broker group b `,
		}},
		panels: []string{"Age of the directory"},
		flags:  []string{"--home-group", "raftmq-a"},
		cause:  loseFurtherGroup,
	}, {
		Name:    "clocks-differ",
		About:   "one node's clock is a minute ahead",
		Signs:   []Sign{{Alert: "RaftMQClocksDiffer", status: `locks differ: .*n3 is .* ahead`}},
		panels:  []string{"Difference of the clocks"},
		prepare: adjustableClocks,
		cause: func(s *site) func() {
			s.must(nemesis.SetClock(s.node("n3"), time.Minute))
			return func() { s.must(nemesis.SetClock(s.node("n3"), 0)) }
		},
	}, {
		Name:    "few-files",
		About:   "a client leaks connections to a node with a low limit of open files",
		Signs:   []Sign{{Alert: "RaftMQFewFilesLeft", labels: onNode("n3"), status: `n3: \d+ client connections`}},
		panels:  []string{"Open files and connections"},
		prepare: fewFiles,
		cause:   leakConnections,
	}, {
		Name:    "certificate-expires",
		About:   "a node's certificate is valid for ten more days",
		Signs:   []Sign{{Alert: "RaftMQCertificateExpiring", labels: onNode("n2"), status: `n2: its certificate`}},
		panels:  []string{"Certificates are valid for"},
		flags:   []string{"--tls-mode", "permissive", "--access-control", "disabled"},
		prepare: securityFolders,
		cause:   shortenCertificate,
	}, {
		Name:    "backup-fails",
		About:   "the folder of the continuous backup is gone",
		Signs:   []Sign{{Alert: "RaftMQBackupLate", status: `the backup fails: `}},
		panels:  []string{"Age of the backup"},
		flags:   []string{"--backup-interval", "1s"},
		prepare: backupFolder,
		cause:   takeBackupFolder,
	}, lostObjectDrill()}
}

// kill ends nodes, and returns what starts them again.
func (s *site) kill(ids ...string) (start func()) {
	for _, id := range ids {
		s.must(s.node(id).Kill())
	}
	return func() { s.must(s.cluster.StartAll()) }
}

// loseFurtherGroup lets a broker group of one node join, which Prometheus does not scrape, and kills it.
func loseFurtherGroup(s *site) (cure func()) {
	flags := append(jepsen.DefaultFlags(), "--node-id", "b1", "--broker-name", "b", "--home-group", "raftmq-a",
		"--join", s.node("n1").Addrs.Gossip)
	further, err := cluster.New(cluster.Config{Nodes: 1, Dir: s.dir + "/b", Binary: s.Binary, Flags: flags})
	s.must(err)
	s.atEnd(func() { s.err = errors.Join(s.err, further.Close()) })
	s.must(further.StartAll())
	s.raftmq("cluster", "wait", "--broker-group", "b")
	s.must(further.Nodes()[0].Kill())
	return func() { s.must(further.StartAll()) }
}

func adjustableClocks(s *site) {
	_, err := nemesis.Prepare(s.cluster, nemesis.NeedsClocks) // Clocks leave nothing to close.
	s.must(err)
}

// fewFiles starts n3 with a limit of 1,024 open files, which leaves room for 103 connections
// (docs/getting-started/sizing.md).
func fewFiles(s *site) {
	binary, err := filepath.Abs(s.Binary)
	s.must(err)
	n := s.node("n3")
	n.Binary, n.Env = filepath.Join(s.dir, "few-files"), []string{"SERVER=" + binary}
	s.must(os.WriteFile(n.Binary, []byte("#!/bin/sh\nulimit -n 1024 && exec \"$SERVER\" \"$@\"\n"), 0o755))
}

// leakConnections holds 88 idle connections to n3, and opens each again when the node closes it.
func leakConnections(s *site) (cure func()) {
	var stops []func()
	for range 88 {
		stops = append(stops, s.every(300*time.Millisecond, func(ctx context.Context) {
			if c, err := net.Dial("tcp", s.node("n3").Addrs.Client); err == nil {
				defer c.Close()
				defer context.AfterFunc(ctx, func() { c.Close() })()
				_, _ = io.Copy(io.Discard, c)
			}
		}))
	}
	return func() {
		for _, stop := range stops {
			stop()
		}
	}
}

func (s *site) securityDir() string { return filepath.Join(s.dir, "security") }

func securityFolders(s *site) {
	args := []string{"security", "init", s.securityDir()}
	for _, n := range s.cluster.Nodes() {
		args = append(args, "--node", n.ID+"=127.0.0.1")
		n.Flags = []string{"--security-dir", filepath.Join(s.securityDir(), n.ID)}
	}
	s.raftmq(args...)
}

// shortenCertificate signs a node's certificate again, with an earlier end.
func shortenCertificate(s *site) (cure func()) {
	dir := s.securityDir()
	authority, err := tls.LoadX509KeyPair(filepath.Join(dir, "ca.pem"), filepath.Join(dir, "ca-key.pem"))
	s.must(err)
	path := filepath.Join(dir, "n2", "node.pem")
	node, err := tls.LoadX509KeyPair(path, filepath.Join(dir, "n2", "node-key.pem"))
	s.must(err)
	node.Leaf.NotAfter = time.Now().AddDate(0, 0, 10)
	der, err := x509.CreateCertificate(rand.Reader, node.Leaf, authority.Leaf, node.Leaf.PublicKey,
		authority.PrivateKey)
	s.must(err)
	s.must(os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o644))
	return func() { s.raftmq("security", "renew", dir, "n2") }
}

// backupFolder gives all nodes a link to one folder.
func backupFolder(s *site) {
	dir := filepath.Join(s.dir, "backup")
	s.must(os.Mkdir(dir+".there", 0o755))
	s.must(os.Symlink("backup.there", dir))
	for _, n := range s.cluster.Nodes() {
		n.Flags = []string{"--bucket", dir}
	}
}

// takeBackupFolder lets the link lead to a file, in one step.
func takeBackupFolder(s *site) (cure func()) {
	dir := filepath.Join(s.dir, "backup")
	leadTo := func(name string) {
		s.must(os.Symlink(name, dir+".next"))
		s.must(os.Rename(dir+".next", dir))
	}
	s.must(os.WriteFile(dir+".gone", nil, 0o644))
	leadTo("backup.gone")
	return func() { leadTo("backup.there") }
}
