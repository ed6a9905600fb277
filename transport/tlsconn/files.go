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
	load := func() (*tls.Config, error) { return loadConfig(authorityFile, identityFile) }
	return ReloadingDialer(load, authorityFile, identityFile)
}

func loadConfig(authorityFile, identityFile string) (*tls.Config, error) {
	data, err := os.ReadFile(authorityFile)
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(data) {
		return nil, fmt.Errorf("%s has no certificate in PEM format", authorityFile)
	}
	var identities []tls.Certificate
	if identityFile != "" {
		identity, err := tls.LoadX509KeyPair(identityFile, identityFile)
		if err != nil {
			return nil, fmt.Errorf("%s must have a certificate and its private key: %w", identityFile, err)
		}
		identities = append(identities, identity)
	}
	return &tls.Config{RootCAs: roots, Certificates: identities}, nil
}
