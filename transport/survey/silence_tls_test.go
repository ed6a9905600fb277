package survey

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"
	"testing"

	"raftmq/transport/client"
	"raftmq/transport/tlsconn"
)

func TestExpiredCertificatesAreNamed(t *testing.T) {
	ofNode := &tls.CertificateVerificationError{Err: x509.CertificateInvalidError{Reason: x509.Expired}}
	alert := errors.New("remote error: tls: expired certificate")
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
