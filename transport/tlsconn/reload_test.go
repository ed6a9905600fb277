package tlsconn_test

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/transport/keys"
	"raftmq/transport/tlsconn"

	"github.com/hashicorp/go-hclog"
)

// newAuthority returns a new certificate authority in PEM format, and a certificate that it has signed.
func newAuthority(t *testing.T) ([]byte, *x509.Certificate) {
	dir := filepath.Join(t.TempDir(), "security")
	if err := keys.Create(dir, []keys.Node{{ID: "n1", Hosts: []string{"127.0.0.1"}}}); err != nil {
		t.Fatal(err)
	}
	folder, err := keys.Read(filepath.Join(dir, "n1"))
	if err != nil {
		t.Fatal(err)
	}
	authority, err := os.ReadFile(filepath.Join(dir, "ca.pem"))
	if err != nil {
		t.Fatal(err)
	}
	return authority, folder.Certificate.Leaf
}

func TestADialerFollowsItsFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "ca.pem")
		write := func(content []byte) {
			if err := os.WriteFile(file, content, 0o600); err != nil {
				t.Fatal(err)
			}
			time.Sleep(5 * time.Second)
		}
		formerAuthority, formerNode := newAuthority(t)
		nextAuthority, nextNode := newAuthority(t)
		write(formerAuthority)
		dialer, err := tlsconn.LoadDialer(file, "")
		if err != nil {
			t.Fatal(err)
		}
		var log strings.Builder
		dialer.Logger = hclog.New(&hclog.LoggerOptions{Output: &log})
		trusts := func(node *x509.Certificate) bool {
			_, err := node.Verify(x509.VerifyOptions{Roots: dialer.Config("127.0.0.1").RootCAs})
			return err == nil
		}
		write(nextAuthority[:100])
		if !trusts(formerNode) || trusts(nextNode) {
			t.Error("a half-copied file has changed what the dialer trusts")
		}
		write(nextAuthority[:200])
		if !trusts(formerNode) || strings.Count(log.String(), "[ERROR]") != 1 || !strings.Contains(log.String(), file) {
			t.Errorf("the log must name the invalid file once:\n%s", &log)
		}
		write(nextAuthority)
		if trusts(formerNode) || !trusts(nextNode) {
			t.Error("the dialer does not use the changed file")
		}
	})
}

func TestADialerKeepsItsCertificateWhileTheNewCertificateIsNotValid(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		validFor := func(from, to time.Duration) *x509.Certificate {
			return &x509.Certificate{NotBefore: time.Now().Add(from), NotAfter: time.Now().Add(to)}
		}
		first := validFor(0, 24*time.Hour)
		inFile := first
		dialer, err := tlsconn.ReloadingDialer(tlsconn.Files{
			Authorities: func() (*x509.CertPool, error) { return x509.NewCertPool(), nil },
			Identity:    func() ([]tls.Certificate, error) { return []tls.Certificate{{Leaf: inFile}}, nil },
		})
		if err != nil {
			t.Fatal(err)
		}
		usedAfter := func(d time.Duration) *x509.Certificate {
			time.Sleep(d)
			return dialer.Config("127.0.0.1").Certificates[0].Leaf
		}
		if inFile = validFor(-2*time.Hour, -time.Hour); usedAfter(time.Minute) != first {
			t.Error("an expired certificate has replaced a valid certificate")
		}
		if inFile = validFor(time.Hour, 2*time.Hour); usedAfter(time.Minute) != first {
			t.Error("a certificate is used before it is valid")
		}
		if usedAfter(time.Hour) != inFile {
			t.Error("a certificate is not used once it is valid")
		}
	})
}

func TestAnUnusableCertificateDoesNotHoldBackNewAuthorities(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		expired, authorities := &x509.Certificate{NotAfter: time.Now()}, x509.NewCertPool()
		var failure error
		dialer, err := tlsconn.ReloadingDialer(tlsconn.Files{
			Authorities: func() (*x509.CertPool, error) { return authorities, nil },
			Identity:    func() ([]tls.Certificate, error) { return []tls.Certificate{{Leaf: expired}}, failure },
		})
		if err != nil {
			t.Fatal(err)
		}
		for _, failure = range []error{nil, errors.New("the key does not match")} {
			authorities = x509.NewCertPool()
			time.Sleep(time.Minute)
			if dialer.Config("127.0.0.1").RootCAs != authorities {
				t.Errorf("the previous authorities are still in use after the error %v", failure)
			}
		}
	})
}
