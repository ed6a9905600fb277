package tlsconn

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
)

// LoadDialer returns a Dialer that trusts the certificates in a PEM file, or nil without that file. identityFile may
// name a PEM file with a client certificate and its private key.
func LoadDialer(authorityFile, identityFile string) (*Dialer, error) {
	if authorityFile == "" && identityFile != "" {
		return nil, fmt.Errorf("the client certificate %s also needs the servers' certificate authority", identityFile)
	}
	if authorityFile == "" {
		return nil, nil
	}
	return ReloadingDialer(Files{
		Names:       []string{authorityFile, identityFile},
		Authorities: func() (*x509.CertPool, error) { return loadAuthorities(authorityFile) },
		Identity:    func() ([]tls.Certificate, error) { return loadIdentity(identityFile) },
	})
}

func loadAuthorities(authorityFile string) (*x509.CertPool, error) {
	data, err := os.ReadFile(authorityFile)
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(data) {
		return nil, fmt.Errorf("%s has no certificate in PEM format", authorityFile)
	}
	return roots, nil
}

func loadIdentity(identityFile string) ([]tls.Certificate, error) {
	if identityFile == "" {
		return nil, nil
	}
	identity, err := tls.LoadX509KeyPair(identityFile, identityFile)
	if err != nil {
		return nil, fmt.Errorf("%s must have a certificate and its private key: %w", identityFile, err)
	}
	return []tls.Certificate{identity}, nil
}
