package keys

import (
	"bytes"
	"context"
	"crypto/tls"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
)

// watchInterval is how often a folder's files are read. They are small.
const watchInterval = 5 * time.Second

// Watcher has the newest content of a folder, for connections that are made from then on. A folder that cannot be used
// keeps the content that was read before.
type Watcher struct {
	dir       string
	logger    hclog.Logger
	onChange  func(*Folder) error
	checkNode func(*Folder) error // nil without Folder.BindToNode
	auth      tls.ClientAuthType
	current   atomic.Pointer[generation]
	failing   atomic.Bool

	mu     sync.Mutex // one look or change at a time
	logged string     // guarded by mu: the last error
}

// generation is a folder's content with what is made from it once: TLS sessions are resumed within a configuration.
type generation struct {
	folder                *Folder
	clients, pages, peers *tls.Config
}

// NewWatcher begins with a folder that was read. auth says whether clients need a certificate. onChange is called
// with each changed content before it is used; after an error it is not used, and offered again.
func NewWatcher(f *Folder, auth tls.ClientAuthType, logger hclog.Logger, onChange func(*Folder) error) *Watcher {
	w := &Watcher{dir: f.Dir, logger: logger.Named("security"), auth: auth, onChange: onChange, checkNode: f.checkNode}
	w.use(f)
	return w
}

func (w *Watcher) use(f *Folder) {
	g := &generation{folder: f, clients: f.config(), pages: f.config(), peers: f.config()}
	g.clients.ClientAuth, g.clients.ClientCAs = w.auth, f.Authorities
	g.peers.ClientAuth = tls.RequireAnyClientCert
	g.peers.VerifyConnection = func(state tls.ConnectionState) error {
		return f.verify(state.PeerCertificates, time.Now())
	}
	w.current.Store(g)
}

func (f *Folder) config() *tls.Config {
	return &tls.Config{
		Certificates: []tls.Certificate{f.Certificate},
		MinVersion:   tls.VersionTLS12,
		// Small records for the first packets help browsers; here they cost throughput.
		DynamicRecordSizingDisabled: true,
	}
}

// Run looks for changes until ctx ends.
func (w *Watcher) Run(ctx context.Context) {
	tick := time.NewTicker(watchInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			w.Check()
		}
	}
}

// Check looks for changes once.
func (w *Watcher) Check() {
	w.mu.Lock()
	defer w.mu.Unlock()
	f, err := Read(w.dir)
	if err == nil {
		err = w.changed(f)
	}
	w.failing.Store(err != nil)
	switch {
	case err == nil:
		w.logged = ""
	case err.Error() != w.logged:
		w.logged = err.Error()
		w.logger.Error("cannot use the changed security folder, the former content stays in use", "error", err)
	}
}

func (w *Watcher) changed(f *Folder) error {
	former := w.Folder().files
	if maps.EqualFunc(f.files, former, bytes.Equal) {
		return nil
	}
	if w.checkNode != nil {
		if err := w.checkNode(f); err != nil {
			return err
		}
	}
	if err := w.onChange(f); err != nil {
		return err
	}
	var names []string
	for name, content := range f.files {
		if !bytes.Equal(content, former[name]) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	w.use(f)
	w.logger.Info("security folder changed", "files", names, "certificate-ends", f.Certificate.Leaf.NotAfter)
	return nil
}

// Folder is the content in use.
func (w *Watcher) Folder() *Folder { return w.current.Load().folder }

// Failing reports whether the folder's files cannot be used as they are now.
func (w *Watcher) Failing() bool { return w.failing.Load() }

// Clients is the configuration of ports for clients.
func (w *Watcher) Clients() *tls.Config {
	return w.newest(func(g *generation) *tls.Config { return g.clients })
}

// Pages is the configuration of the HTTP port, which asks for no certificate.
func (w *Watcher) Pages() *tls.Config {
	return w.newest(func(g *generation) *tls.Config { return g.pages })
}

// Peers is the configuration of ports for nodes, which must show a node's certificate.
func (w *Watcher) Peers() *tls.Config {
	return w.newest(func(g *generation) *tls.Config { return g.peers })
}

func (w *Watcher) newest(of func(*generation) *tls.Config) *tls.Config {
	return &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		return of(w.current.Load()), nil
	}}
}

// Dial is the configuration for a connection to a node at a host. It shows this node's certificate
// where one is asked for.
func (w *Watcher) Dial(host string) *tls.Config {
	f := w.Folder()
	c := f.config()
	c.RootCAs, c.ServerName = f.Authorities, host
	return c
}
