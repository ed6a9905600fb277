package keys

import (
	"crypto/tls"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"raftmq/transport/api"
	"raftmq/transport/raftstream"
	"raftmq/transport/tlsconn"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// folders makes security folders for nodes on loopback and reads them.
func folders(t *testing.T, ids ...string) map[string]*Folder {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "security")
	var nodes []Node
	for _, id := range ids {
		nodes = append(nodes, Node{ID: id, Hosts: []string{"127.0.0.1"}})
	}
	if err := Create(dir, nodes); err != nil {
		t.Fatal(err)
	}
	read := map[string]*Folder{}
	for _, id := range ids {
		f, err := Read(filepath.Join(dir, id))
		if err != nil {
			t.Fatal(err)
		}
		read[id] = f
	}
	return read
}

// keyring returns nil without a folder.
func keyring(f *Folder, mode, clientAuth string) *Keyring {
	if f == nil {
		return nil
	}
	return NewKeyring(f, api.SecurityModes{TLS: mode, PeerTLS: mode}, clientAuth, hclog.NewNullLogger())
}

// raftPort opens the Raft port of a node; without a folder it is a plain one.
func raftPort(t *testing.T, id, mode string, f *Folder, expected string) *raftstream.Layer {
	t.Helper()
	cfg := raftstream.Config{
		Bind:   "127.0.0.1:0",
		Self:   func() raftstream.Hello { return raftstream.Hello{NodeID: id, ClusterName: "C", BrokerGroup: "g"} },
		Expect: func(string) string { return expected },
	}
	l, err := keyring(f, mode, ClientAuthNone).OpenRaftPort(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	return l
}

// TestRaftPortAdmits: only the node that its certificate names is admitted where TLS is required, in both directions;
// nodes of both kinds reach each other while it is not.
func TestRaftPortAdmits(t *testing.T) {
	ours, foreign := folders(t, "n1", "n2", "n3"), folders(t, "n2")
	const on, mixed = Enforcing, Permissive
	for _, tc := range []struct {
		name           string
		id, mode       string
		folder         *Folder
		listener       string // mode of n1
		listenerFolder *Folder
		expected       string // the node that the dialler expects
		refused        string // part of the reason
	}{
		{"a node", "n2", on, ours["n2"], on, ours["n1"], "n1", ""},
		{"a node that does not know the other's id", "n2", on, ours["n2"], on, ours["n1"], "", ""},
		{"another node's certificate", "n2", on, ours["n3"], on, ours["n1"], "n1", "not of n2"},
		{"a certificate for no node", "", on, ours["n2"], on, ours["n1"], "n1", "which node it is"},
		{"another authority", "n2", on, foreign["n2"], on, ours["n1"], "n1", "certificate"},
		{"no certificate", "n2", Disabled, nil, on, ours["n1"], "n1", "hello"},
		{"plain text", "n2", mixed, ours["n2"], on, ours["n1"], "n1", ""},
		{"a listener without TLS", "n2", on, ours["n2"], Disabled, nil, "n1", "handshake"},
		{"a listener with another node's certificate", "n2", on, ours["n2"], on, ours["n3"], "n1", "not of n1"},
		{"first node with keys", "n2", mixed, ours["n2"], Disabled, nil, "n1", ""},
		{"last node without keys", "n2", Disabled, nil, mixed, ours["n1"], "n1", ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			l := raftPort(t, "n1", tc.listener, tc.listenerFolder, "")
			go func() {
				for {
					c, err := l.Accept()
					if err != nil {
						return
					}
					go func() {
						defer c.Close()
						_, _ = io.Copy(c, c)
					}()
				}
			}()
			dialler := raftPort(t, tc.id, tc.mode, tc.folder, tc.expected)
			c, err := dialler.Dial(raft.ServerAddress(l.Addr().String()), 20*time.Second)
			if err == nil {
				defer c.Close()
				err = echoed(c)
			}
			if (err == nil) != (tc.refused == "") || err != nil && !strings.Contains(err.Error(), tc.refused) {
				t.Errorf("error %v, want %q", err, tc.refused)
			}
		})
	}
}

func echoed(c net.Conn) error {
	if _, err := c.Write([]byte("hello")); err != nil {
		return err
	}
	_, err := io.ReadFull(c, make([]byte, 5))
	return err
}

// TestClientCertificates: who reaches the client port under which setting. A client's certificate opens no Raft port.
func TestClientCertificates(t *testing.T) {
	ours, foreign := folders(t, "n1", "n2"), folders(t, "n2")
	dir := filepath.Dir(ours["n1"].Dir)
	if err := AddClient(dir, "app"); err != nil {
		t.Fatal(err)
	}
	app, err := tls.LoadX509KeyPair(filepath.Join(dir, "app", "client.pem"),
		filepath.Join(dir, "app", "client-key.pem"))
	if err != nil {
		t.Fatal(err)
	}
	connect := func(port *tlsconn.Port, certificates ...tls.Certificate) error {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		go func() {
			if c, err := port.Listen(l).Accept(); err == nil {
				defer c.Close()
				_, _ = io.Copy(c, c)
			}
		}()
		c, err := tls.Dial("tcp", l.Addr().String(), &tls.Config{
			RootCAs:    ours["n1"].Authorities,
			ServerName: "127.0.0.1",
			// Whatever the server asks for.
			GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
				return &append(certificates, tls.Certificate{})[0], nil
			},
		})
		if err != nil {
			return err
		}
		defer c.Close()
		return echoed(c)
	}
	for _, tc := range []struct {
		auth                     string
		none, app, node, foreign bool
	}{
		{ClientAuthNone, true, true, true, true},
		{ClientAuthOptional, true, true, true, false},
		{ClientAuthRequire, false, true, true, false},
	} {
		s := keyring(ours["n1"], Enforcing, tc.auth)
		for _, client := range []struct {
			name         string
			certificates []tls.Certificate
			ok           bool
		}{
			{"no certificate", nil, tc.none},
			{"a client's", []tls.Certificate{app}, tc.app},
			{"a node's", []tls.Certificate{ours["n2"].Certificate}, tc.node},
			{"another authority's", []tls.Certificate{foreign["n2"].Certificate}, tc.foreign},
		} {
			if err := connect(s.ClientPort(), client.certificates...); (err == nil) != client.ok {
				t.Errorf("%s, %s: %v", tc.auth, client.name, err)
			}
		}
		if err := connect(s.HTTPPort()); err != nil {
			t.Errorf("%s, HTTP port: %v", tc.auth, err)
		}
		if err := connect(&tlsconn.Port{Config: s.Peers()}, app); err == nil {
			t.Errorf("%s: a client's certificate opens the Raft port", tc.auth)
		}
	}
}

// TestSecurityFolderIsReadAgain: new files are used as soon as they are complete, and not before.
func TestSecurityFolderIsReadAgain(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "security")
	if err := Create(dir, []Node{{ID: "n1", Hosts: []string{"127.0.0.1"}}}); err != nil {
		t.Fatal(err)
	}
	first, err := Read(filepath.Join(dir, "n1"))
	if err != nil {
		t.Fatal(err)
	}
	if err := Renew(dir, "n1"); err != nil {
		t.Fatal(err)
	}
	certificate := filepath.Join(dir, "n1", "node.pem")
	renewed, err := os.ReadFile(certificate)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(certificate, []byte("half"), 0o644); err != nil {
		t.Fatal(err)
	}
	s := keyring(first, Enforcing, ClientAuthNone)
	if s.Check(); s.Folder() != first || !s.Failing() {
		t.Error("an incomplete folder is used, or not reported")
	}
	if err := os.WriteFile(certificate, renewed, 0o644); err != nil {
		t.Fatal(err)
	}
	s.Check()
	if leaf := s.Folder().Certificate.Leaf; leaf.Equal(first.Certificate.Leaf) || s.Failing() {
		t.Error("the new certificate is not used")
	}
	if used := s.Dial("127.0.0.1").Certificates[0].Leaf; !used.Equal(s.Folder().Certificate.Leaf) {
		t.Error("connections are made with the old certificate")
	}
	same := s.Folder()
	if s.Check(); s.Folder() != same {
		t.Error("an unchanged folder counts as changed")
	}
}
