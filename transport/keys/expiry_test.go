package keys

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
)

// handshake connects one node to the Raft port of another node.
func handshake(from, to *Watcher, host string) error {
	near, far := net.Pipe()
	defer near.Close()
	accepted := make(chan error, 1)
	go func() {
		defer far.Close()
		_ = far.SetDeadline(time.Now().Add(time.Second)) // A pipe has no buffer for an alert.
		accepted <- tls.Server(far, to.Peers()).Handshake()
	}()
	err := tls.Client(near, from.Dial(host)).Handshake()
	_, _ = io.Copy(io.Discard, near)
	return errors.Join(err, <-accepted)
}

func TestCertificatesExpireAndAreRenewedWithoutARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := makeCluster(t)
		nodes := map[string]*Watcher{}
		for _, id := range []string{"n1", "n2"} {
			f, err := Read(filepath.Join(dir, id))
			if err != nil {
				t.Fatal(err)
			}
			nodes[id] = NewWatcher(f, tls.NoClientCert, hclog.NewNullLogger(), func(*Folder) error { return nil })
		}
		want := func(when string, valid bool) {
			t.Helper()
			n1, n2 := nodes["n1"], nodes["n2"]
			n1.Check()
			n2.Check()
			there, back := handshake(n1, n2, "n2.example.com"), handshake(n2, n1, "localhost")
			if (there == nil) != valid || (back == nil) != valid || n2.Folder().Ends.After(time.Now()) != valid {
				t.Errorf("%s: the handshakes end with %v and %v, and n2 is valid until %v", when, there, back,
					n2.Folder().Ends)
			}
		}
		renew := func(id string) {
			if err := Renew(dir, id); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(certificateLife - time.Minute)
		want("in the last minute", true)
		renew("n1")
		want("after a renewal in time", true)
		time.Sleep(2 * time.Minute)
		want("after the certificate of n2 has expired", false)
		renew("n2")
		want("after a late renewal", true)

		time.Sleep(authorityLife - certificateLife - time.Hour)
		renew("n1")
		renew("n2")
		want("in the last hour of the certificate authority", true)
		time.Sleep(time.Hour)
		want("after the certificate authority has expired", false)
	})
}
