package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"raftmq/cmd/raftmq/config"
	"raftmq/cmd/raftmq/replica"
	"raftmq/fsm/raftnode"
	"raftmq/transport/client"
	"raftmq/transport/console"
	"raftmq/transport/keys"
	"raftmq/transport/metrics"
	"raftmq/transport/operator"

	"github.com/hashicorp/go-hclog"
)

// slowOpen is how long a replica may take to open before the HTTP port answers without it. The port is not bound at
// once, so that a second process on a data folder is told about the folder's lock, and not about the port.
const slowOpen = 10 * time.Second

var errOpening = errors.New("this node is opening its data; a recovery can take long")

// httpPort serves the pages of the running replica, or says why none runs. The port stays open between replicas.
type httpPort struct {
	cfg    *config.Node
	logger hclog.Logger

	mu      sync.Mutex // A start that a signal has abandoned may still call while the process ends.
	server  *metrics.Server
	console *console.Console // of the running replica
	closed  bool
}

// listen binds the port, unless it is bound.
func (h *httpPort) listen() (err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closed {
		return errors.New("the process is stopping")
	}
	if h.server != nil {
		return nil
	}
	h.server, err = metrics.New(metrics.Config{
		Listen:  h.cfg.HTTPAddress,
		TLS:     h.cfg.Keys.HTTPPort(),
		Access:  h.cfg.Keys.HTTPAccess(),
		Logger:  h.logger.Named("http"),
		OpenAPI: console.OpenAPI,
	})
	if err != nil {
		return fmt.Errorf("--http-address %s: %w", h.cfg.HTTPAddress, err)
	}
	return nil
}

// show replaces the pages, and the console with c, which may be nil.
func (h *httpPort) show(pages metrics.Pages, c *console.Console) error {
	if err := h.listen(); err != nil {
		return err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.console != nil {
		defer h.console.Close()
	}
	h.console = c
	if c != nil {
		pages.Console = c
	}
	return h.server.Serve(pages)
}

// showReplica serves the pages of a replica that has started, and the web console.
func (h *httpPort) showReplica(ctx context.Context, r *replica.Replica) error {
	if !h.cfg.Console {
		return h.show(r.Pages(), nil)
	}
	advertised, _ := config.SplitPort(h.cfg.HTTPAdvertise)
	hosts := append([]string{advertised}, h.cfg.ConsoleHosts...)
	if name, err := os.Hostname(); err == nil {
		hosts = append(hosts, name)
	}
	return h.show(r.Pages(), console.New(console.Config{
		NodeID:        h.cfg.NodeID,
		ClusterName:   h.cfg.ClusterName,
		ClientAddr:    h.cfg.ClientAdvertise,
		Options:       client.OptionsOf(ctx),
		KnowsLeader:   r.KnowsLeader,
		NeverVotes:    r.NeverVotes,
		Hosts:         hosts,
		Access:        h.cfg.Keys.HTTPAccess(),
		Users:         r.Access(),
		TrustLoopback: h.cfg.TLSClientAuth != keys.ClientAuthRequire,
		Audit:         h.logger.Named("audit"),
	}))
}

// showProblem serves the pages of a node whose replica is down.
func (h *httpPort) showProblem(problem func() error) {
	err := h.show(metrics.Pages{
		Parts:  func(gauge, _ metrics.Report) { operator.AsideMetrics(h.cfg.Dir(), gauge) },
		Ready:  problem,
		Leader: problem,
		Status: func() any {
			s := h.cfg.Status()
			s.Role, s.Problem, s.Aside = string(raftnode.Stopped), problem().Error(), operator.Aside(h.cfg.Dir())
			return s
		},
	}, nil)
	if err != nil {
		h.logger.Warn("the HTTP pages are not served while the node is down", "error", err)
	}
}

// showIfSlow serves the pages of a node that is starting, unless stop is called within a delay. After stop has returned
// it changes no page.
func (h *httpPort) showIfSlow(delay time.Duration) (stop func()) {
	shown := make(chan struct{})
	timer := time.AfterFunc(delay, func() {
		defer close(shown)
		h.showProblem(func() error { return errOpening })
	})
	return func() {
		if !timer.Stop() {
			<-shown
		}
	}
}

// writeMetrics writes the page of metrics for a bug report. Only a replica that has started calls it.
func (h *httpPort) writeMetrics(w io.Writer) error { return h.server.WriteMetrics(w) }

func (h *httpPort) close() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.closed = true
	if h.server != nil {
		if err := h.server.Close(); err != nil {
			h.logger.Warn("the HTTP server did not stop cleanly", "error", err)
		}
	}
	if h.console != nil {
		_ = h.console.Close()
	}
}
