package keys

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// makeCluster returns a folder of Create for the nodes n1 and n2.
func makeCluster(t testing.TB) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "security")
	nodes := []Node{{"n1", []string{"localhost", "10.0.0.1"}}, {"n2", []string{"n2.example.com", "2001:db8::2"}}}
	if err := Create(dir, nodes); err != nil {
		t.Fatal(err)
	}
	return dir
}

// TestCreate: each node gets a complete folder of its own, with the secrets that all have; nothing is overwritten.
func TestCreate(t *testing.T) {
	dir := makeCluster(t)
	if err := AddNode(dir, Node{"n3", []string{"10.0.0.3"}}); err != nil {
		t.Fatal(err)
	}
	folders := map[string]*Folder{}
	for id, host := range map[string]string{"n1": "10.0.0.1", "n2": "2001:db8::2", "n3": "10.0.0.3"} {
		f, err := Read(filepath.Join(dir, id))
		if err != nil {
			t.Fatal(err)
		}
		folders[id] = f
		if err := f.CheckNode(id, host); err != nil {
			t.Error(err)
		}
		if err := f.CheckNode(id, "10.9.9.9"); err == nil || !strings.Contains(err.Error(), "10.9.9.9") {
			t.Errorf("%s is accepted for another address: %v", id, err)
		}
		if err := f.CheckNode("n9", host); err == nil {
			t.Errorf("%s is accepted as n9", id)
		}
		for other, o := range folders {
			if err := o.Verify(f.Certificate.Certificate, time.Now()); err != nil {
				t.Errorf("%s refuses %s: %v", other, id, err)
			}
			if !bytes.Equal(o.ClusterKeys[0], f.ClusterKeys[0]) || !bytes.Equal(o.GossipKeys[0], f.GossipKeys[0]) ||
				o.Administrator != f.Administrator || o.Tokens[0] != f.Tokens[0] ||
				o.MetricsTokens[0] != f.MetricsTokens[0] {
				t.Errorf("%s and %s have different secrets", other, id)
			}
		}
	}
	tools, err := ReadCredentials(filepath.Join(dir, toolsFile))
	if err != nil || tools != folders["n1"].Administrator || len(tools.SecretKey) < 20 {
		t.Errorf("tools.yml has %q, %v", tools.AccessKey, err)
	}
	if f := folders["n1"]; f.Tokens[0] == f.MetricsTokens[0] || bytes.Equal(f.ClusterKeys[0], f.GossipKeys[0]) {
		t.Error("two secrets are equal")
	}
	if _, err := os.Stat(filepath.Join(dir, "n1", authorityKeyFile)); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the authority's key is in a node's folder: %v", err)
	}
	for _, again := range []error{Create(dir, nil), AddNode(dir, Node{"n1", nil})} {
		if !errors.Is(again, ErrExists) {
			t.Errorf("a folder in use: %v", again)
		}
	}
	if left, _ := filepath.Glob(filepath.Join(filepath.Dir(dir), ".raftmq*")); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
}

// TestRenew: a new certificate names the same hosts and has another key.
func TestRenew(t *testing.T) {
	dir := makeCluster(t)
	node := filepath.Join(dir, "n2")
	before, err := Read(node)
	if err != nil {
		t.Fatal(err)
	}
	if err := Renew(dir, "n2"); err != nil {
		t.Fatal(err)
	}
	after, err := Read(node)
	if err != nil {
		t.Fatal(err)
	}
	if err := after.CheckNode("n2", "n2.example.com", "2001:db8::2"); err != nil {
		t.Error(err)
	}
	if bytes.Equal(before.files[keyFile], after.files[keyFile]) ||
		before.Certificate.Leaf.SerialNumber.Cmp(after.Certificate.Leaf.SerialNumber) == 0 {
		t.Error("the certificate or its key is the old one")
	}
	if ids, err := Nodes(dir); err != nil || strings.Join(ids, " ") != "n1 n2" {
		t.Errorf("nodes %v, %v", ids, err)
	}
}

// TestNewAuthority: while ca.pem has the old and the new authority, nodes of both accept each other.
func TestNewAuthority(t *testing.T) {
	before, after := makeCluster(t), makeCluster(t)
	old, err := os.ReadFile(filepath.Join(before, authorityFile))
	if err != nil {
		t.Fatal(err)
	}
	next, err := os.ReadFile(filepath.Join(after, authorityFile))
	if err != nil {
		t.Fatal(err)
	}
	var folders []*Folder
	for _, dir := range []string{before, after} {
		node := filepath.Join(dir, "n1")
		if err := os.WriteFile(filepath.Join(node, authorityFile), append(old, next...), 0o644); err != nil {
			t.Fatal(err)
		}
		f, err := Read(node)
		if err != nil {
			t.Fatal(err)
		}
		folders = append(folders, f)
	}
	for i, f := range folders {
		if err := f.Verify(folders[1-i].Certificate.Certificate, time.Now()); err != nil {
			t.Errorf("folder %d refuses the other node: %v", i, err)
		}
	}
}

// TestReadRefuses: an incomplete or readable folder is refused, and the error names the file and not its content.
func TestReadRefuses(t *testing.T) {
	dir := makeCluster(t)
	other := makeCluster(t)
	node := filepath.Join(dir, "n1")
	for _, f := range nodeFiles {
		path := filepath.Join(node, f.name)
		content, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		st, _ := os.Stat(path)
		refused := func(what string, words ...string) {
			t.Helper()
			_, err := Read(node)
			if err == nil {
				t.Errorf("%s: %s is accepted", f.name, what)
				return
			}
			for _, word := range append(words, f.name) {
				if !strings.Contains(err.Error(), word) {
					t.Errorf("%s: %s: the error has no %q: %v", f.name, what, word, err)
				}
			}
			for line := range strings.Lines(string(content)) {
				if line = strings.TrimSpace(line); len(line) > 12 && !f.public && !strings.HasPrefix(line, "-----") &&
					strings.Contains(err.Error(), line) {
					t.Errorf("%s: %s: the error has the secret: %v", f.name, what, err)
				}
			}
		}
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
		refused("no file", "has no "+f.name)
		for what, wrong := range map[string][]byte{
			"empty":     nil,
			"text":      []byte("# nothing\nfoo bar\n"),
			"half":      content[:len(content)/2-5],
			"too large": bytes.Repeat([]byte("\n"), maxFile+1),
		} {
			if err := os.WriteFile(path, wrong, 0o600); err != nil {
				t.Fatal(err)
			}
			if what == "half" && (f.name == administratorFile || f.name == tokenFile || f.name == metricsTokenFile) {
				continue // may be whole again
			}
			refused(what)
		}
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
		if f.public {
			if err := os.Chmod(path, 0o646); err != nil {
				t.Fatal(err)
			}
			refused("everybody can write it", "chmod o-w")
		} else {
			if err := os.Chmod(path, 0o604); err != nil {
				t.Fatal(err)
			}
			refused("everybody can read it", "chmod o=")
		}
		if err := os.Chmod(path, st.Mode()); err != nil {
			t.Fatal(err)
		}
		if _, err := Read(node); err != nil {
			t.Fatalf("%s: after the correction: %v", f.name, err)
		}
	}
	// Each file is whole, but of different clusters.
	foreign, err := os.ReadFile(filepath.Join(other, authorityFile))
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(node, authorityFile), foreign, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := Read(node); err == nil || !strings.Contains(err.Error(), "unknown authority") {
		t.Errorf("certificate of another authority: %v", err)
	}
}

// TestVerify: the authority may sign clients too, and they are no nodes.
func TestVerify(t *testing.T) {
	dir := makeCluster(t)
	f, err := Read(filepath.Join(dir, "n1"))
	if err != nil {
		t.Fatal(err)
	}
	ca, err := readAuthority(dir)
	if err != nil {
		t.Fatal(err)
	}
	now := time.Now()
	for _, tc := range []struct {
		name     string
		usage    x509.ExtKeyUsage
		from, to time.Duration
		ok       bool
	}{
		{"server", x509.ExtKeyUsageServerAuth, -time.Minute, time.Hour, true},
		{"client", x509.ExtKeyUsageClientAuth, -time.Minute, time.Hour, false},
		{"expired", x509.ExtKeyUsageServerAuth, -time.Hour, -time.Minute, false},
		{"not valid yet", x509.ExtKeyUsageServerAuth, time.Minute, time.Hour, false},
	} {
		key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		c, err := sign(&x509.Certificate{
			Subject:     pkix.Name{CommonName: "n1"},
			NotBefore:   now.Add(tc.from),
			NotAfter:    now.Add(tc.to),
			ExtKeyUsage: []x509.ExtKeyUsage{tc.usage},
		}, ca.certificate, key.Public(), ca.key)
		if err != nil {
			t.Fatal(err)
		}
		if err := f.Verify([][]byte{c.Raw}, now); (err == nil) != tc.ok {
			t.Errorf("%s: %v", tc.name, err)
		}
	}
	if f.Verify(nil, now) == nil || f.Verify([][]byte{{1, 2}}, now) == nil {
		t.Error("no certificate is accepted")
	}
}

// FuzzParse: a folder's files may have any content. What is accepted is complete.
func FuzzParse(f *testing.F) {
	folder, err := Read(filepath.Join(makeCluster(f), "n1"))
	if err != nil {
		f.Fatal(err)
	}
	now := time.Now()
	for i, file := range nodeFiles {
		f.Add(uint8(i), folder.files[file.name])
	}
	f.Add(uint8(3), []byte("# old\n\nMDEyMzQ1Njc4OWFiY2RlZg==\n"))
	f.Add(uint8(5), []byte("accessKey: 12345678\nsecretKey: [a]\n"))
	f.Fuzz(func(t *testing.T, which uint8, content []byte) {
		files := maps.Clone(folder.files)
		files[nodeFiles[int(which)%len(nodeFiles)].name] = content
		got, err := parse(files, now)
		if err != nil {
			return
		}
		if got.Certificate.Leaf == nil || len(got.GossipKeys) == 0 || len(got.ClusterKeys[0]) != clusterKeySize ||
			got.Administrator.AccessKey == "" || got.Administrator.SecretKey == "" || len(got.Tokens) == 0 ||
			len(got.MetricsTokens) == 0 {
			t.Errorf("accepted: %+v", got)
		}
	})
}
