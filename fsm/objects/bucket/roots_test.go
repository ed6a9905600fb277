package bucket

import (
	"crypto/x509"
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"testing"

	"golang.org/x/crypto/x509roots/fallback/bundle"
)

// In the container image, SSL_CERT_FILE is all that the system trusts. A role's keys still come from a public host.
func TestAPrivateAuthorityAddsToThePublicOnes(t *testing.T) {
	server := httptest.NewTLSServer(http.NotFoundHandler())
	server.Close()
	private := server.Certificate()
	file := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: private.Raw})
	system := x509.NewCertPool()
	system.AddCert(private)
	if authoritiesBeside(system, nil) != nil {
		t.Error("a system's own authorities are not used")
	}
	want := system.Clone()
	for root := range bundle.Roots() {
		if public, err := x509.ParseCertificate(root.Certificate); err == nil {
			want.AddCert(public)
		}
	}
	if !authoritiesBeside(system, file).Equal(want) {
		t.Error("the private and the public authorities are not all trusted")
	}
}
