package tlsconn

import (
	"crypto/tls"
	"os"
	"slices"
	"sync"
	"time"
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
	return &Dialer{Config: func(host string) *tls.Config {
		mu.Lock()
		defer mu.Unlock()
		if canReload && time.Since(loaded) >= reloadInterval {
			if next, err := load(); err == nil {
				current = next
			}
			loaded = time.Now()
		}
		config := current.Clone()
		config.ServerName, config.MinVersion = host, tls.VersionTLS12
		return config
	}}, nil
}

// isStream reports whether a file can be read only once, as a pipe can.
func isStream(file string) bool {
	info, err := os.Stat(file)
	return err == nil && !info.Mode().IsRegular()
}
