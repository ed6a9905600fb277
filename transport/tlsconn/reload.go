package tlsconn

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
)

// reloadInterval is how long new connections use the files as they were last read.
const reloadInterval = 5 * time.Second

// Files reads the certificate files of a client.
type Files struct {
	// Names are the names of all files. A name may be empty.
	Names []string
	// Authorities reads the certificate authorities of the servers.
	Authorities func() (*x509.CertPool, error)
	// Identity reads the client's certificate, if it has a certificate.
	Identity func() ([]tls.Certificate, error)
}

// reload replaces each part of a configuration whose files are valid. The parts are independent, because servers may
// need no client certificate.
func (f Files) reload(config *tls.Config) error {
	authorities, authoritiesErr := f.Authorities()
	if authoritiesErr == nil {
		config.RootCAs = authorities
	}
	identity, identityErr := f.Identity()
	if identityErr == nil {
		identityErr = checkValidity(identity, time.Now())
	}
	if identityErr == nil {
		config.Certificates = identity
	}
	return errors.Join(authoritiesErr, identityErr)
}

// ReloadingDialer returns a Dialer that follows changes of its certificate files. Only an error of the first reading is
// returned: later, the previous content stays in use, as while files are copied.
func ReloadingDialer(files Files) (*Dialer, error) {
	identity, err := files.Identity()
	if err != nil {
		return nil, err
	}
	authorities, err := files.Authorities()
	if err != nil {
		return nil, err
	}
	current := &tls.Config{RootCAs: authorities, Certificates: identity}
	canReload := !slices.ContainsFunc(files.Names, isStream)
	loaded := time.Now()
	var mu sync.Mutex
	var failure error // of the last reading
	d := &Dialer{Logger: hclog.NewNullLogger()}
	d.Config = func(host string) *tls.Config {
		mu.Lock()
		defer mu.Unlock()
		if canReload && time.Since(loaded) >= reloadInterval {
			err := files.reload(current)
			logChange(d.Logger, failure, err)
			failure, loaded = err, time.Now()
		}
		config := current.Clone()
		config.ServerName, config.MinVersion = host, tls.VersionTLS12
		return config
	}
	return d, nil
}

// checkValidity refuses a client certificate that no server would accept now. Which authorities the servers trust is
// not known here.
func checkValidity(own []tls.Certificate, now time.Time) error {
	for _, c := range own {
		if leaf := c.Leaf; leaf != nil && (now.Before(leaf.NotBefore) || now.After(leaf.NotAfter)) {
			return fmt.Errorf("the client certificate is valid only from %s to %s",
				leaf.NotBefore.UTC().Format(time.RFC3339), leaf.NotAfter.UTC().Format(time.RFC3339))
		}
	}
	return nil
}

// logChange logs the result of a reading if it differs from the result before.
func logChange(logger hclog.Logger, before, now error) {
	switch {
	case now != nil && (before == nil || before.Error() != now.Error()):
		logger.Error("could not use a certificate file, its previous content stays in use", "error", now)
	case now == nil && before != nil:
		logger.Info("the certificate files can be read again, and new connections use them")
	}
}

// isStream reports whether a file can be read only once, as a pipe can.
func isStream(file string) bool {
	info, err := os.Stat(file)
	return err == nil && !info.Mode().IsRegular()
}
