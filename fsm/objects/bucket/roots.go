package bucket

import (
	"crypto/x509"
	"os"

	"golang.org/x/crypto/x509roots/fallback/bundle"
)

// authorities returns nil for the certificate authorities of the system. Where it has none beside those of
// SSL_CERT_FILE, as in the container image, it adds Mozilla's: a role's keys come from a public host.
func authorities() *x509.CertPool {
	system, _ := x509.SystemCertPool()                    // It is nil after an error.
	private, _ := os.ReadFile(os.Getenv("SSL_CERT_FILE")) // explainAuthority reports a file that cannot be read.
	return authoritiesBeside(system, private)
}

func authoritiesBeside(system *x509.CertPool, privatePEM []byte) *x509.CertPool {
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(privatePEM)
	if system != nil && !system.Equal(pool) {
		return nil
	}
	for root := range bundle.Roots() {
		if cert, err := x509.ParseCertificate(root.Certificate); err == nil {
			pool.AddCertWithConstraint(cert, root.Constraint)
		}
	}
	return pool
}

// explainAuthority says what to do about a certificate that is not trusted. Go ignores a file that it cannot use.
func explainAuthority() string {
	file := os.Getenv("SSL_CERT_FILE")
	if file == "" {
		return "check --bucket-endpoint, or name the store's authority in SSL_CERT_FILE"
	} else if text, err := os.ReadFile(file); err != nil {
		return "SSL_CERT_FILE: " + err.Error()
	} else if !x509.NewCertPool().AppendCertsFromPEM(text) {
		return "SSL_CERT_FILE: " + file + " has no certificate in PEM"
	}
	return "check --bucket-endpoint, and that " + file + " had the store's authority when this process started"
}
