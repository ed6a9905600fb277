package survey

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"raftmq/transport/client"
	"raftmq/transport/tlsconn"
)

func TestExpiredCertificatesAreNamed(t *testing.T) {
	ofNode := &tls.CertificateVerificationError{Err: x509.CertificateInvalidError{Reason: x509.Expired}}
	alert := alertForAnExpiredCertificate(t)
	for want, cause := range map[string]error{
		"raftmq security renew":  fmt.Errorf("%w: %w", tlsconn.ErrHandshake, ofNode),
		"--tls-cert has expired": errors.Join(client.ErrConnClosed, alert),
	} {
		for _, id := range []string{"", "n1"} {
			text := strings.Join(Problems([]Node{{Address: "a:1", NodeID: id, Cause: cause}}), "\n")
			if !strings.Contains(text, want) || strings.Contains(text, "no leader") ||
				strings.Contains(text, "--tls-ca") || strings.Contains(text, "start it") {
				t.Errorf("the problems are %q, want %q", text, want)
			}
		}
	}
}

// alertForAnExpiredCertificate returns the error of a real TLS client whose certificate the server finds expired.
func alertForAnExpiredCertificate(t *testing.T) error {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	template := &x509.Certificate{NotBefore: time.Unix(1, 0), NotAfter: time.Unix(2, 0)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	config := &tls.Config{
		Certificates:       []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}},
		ClientAuth:         tls.RequireAndVerifyClientCert,
		ClientCAs:          x509.NewCertPool(),
		InsecureSkipVerify: true, // The server has the same certificate.
	}
	listener, err := tls.Listen("tcp", "127.0.0.1:0", config)
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	go func() {
		if conn, err := listener.Accept(); err == nil {
			_, _ = conn.Read(make([]byte, 1))
			<-t.Context().Done() // A reset could overtake the alert.
			conn.Close()
		}
	}()
	conn, err := tls.Dial("tcp", listener.Addr().String(), config)
	if err == nil {
		defer conn.Close()
		_, err = conn.Read(make([]byte, 1))
	}
	return err
}
