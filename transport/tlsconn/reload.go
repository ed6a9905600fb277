package tlsconn

import (
	"crypto/tls"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
)

// reloadInterval is how long new connections use the files as they were last read.
const reloadInterval = 5 * time.Second

// ReloadingDialer returns a Dialer that follows changes of its certificate files. load reads those files, whose names
// may be empty. Only its first error is returned: later, the previous content stays in use, as while files are copied.
func ReloadingDialer(load func() (*tls.Config, error), files ...string) (*Dialer, error) {
	current, err := load()
	if err != nil {
		return nil, err
	}
	canReload := !slices.ContainsFunc(files, isStream)
	loaded := time.Now()
	var mu sync.Mutex
	var failure error // of the last reading
	d := &Dialer{Logger: hclog.NewNullLogger()}
	d.Config = func(host string) *tls.Config {
		mu.Lock()
		defer mu.Unlock()
		if canReload && time.Since(loaded) >= reloadInterval {
			next, err := load()
			if err == nil {
				// The authorities change in any case, because servers may need no client certificate.
				if err = checkValidity(next.Certificates, time.Now()); err != nil {
					next.Certificates = current.Certificates
				}
				current = next
			}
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
