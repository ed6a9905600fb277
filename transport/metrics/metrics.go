// Package metrics is the node's HTTP page: Prometheus metrics, health, status and pprof, on
// a port of its own. It also sets up the go-metrics sink that raft and memberlist write to.
//
// It knows no other part of the module: values, status and health come in as plain functions. It
// takes no decisions from them.
package metrics

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"raftmq/transport/tlsconn"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
)

// Config of New.
type Config struct {
	// Listen is host:port of the HTTP page. Port 0 takes a free one (see Addr).
	Listen string
	// Namespace is put before the names of Metrics and of go-metrics (default "raftmq").
	Namespace string
	// NoPprof leaves /debug/pprof out.
	NoPprof bool
	// Access says who may see which page.
	Access Access
	// TLS, if any, is served beside plain text or instead of it.
	TLS    *tlsconn.Port
	Logger hclog.Logger
	// OpenAPI is the description of the port, as JSON. If it is empty, none is served.
	OpenAPI string
}

// Pages is what a Server shows. The functions are called for each request, from several goroutines, and must not block.
type Pages struct {
	// Parts reports the parts' figures at each scrape. nil adds none.
	Parts func(gauge, counter Report)
	// Metrics are further figures, which can have labels.
	Metrics []Metric
	// Text appends further figures to dst, in Prometheus's text format with their HELP and TYPE lines: for many series,
	// which as Metrics would cost too much. nil adds none.
	Text func(dst []byte) []byte
	// BrokerGroup returns the label broker_group of all series, or "" for none. It may be nil.
	BrokerGroup func() string
	// Status is what GET /v1/status answers as JSON. nil: 404.
	Status func() any
	// Live, Ready and Leader are the health checks: nil error is 200, an error 503 with its text as
	// the reason. A nil function always succeeds.
	Live, Ready, Leader func() error
	// Console, if any, answers below /ui/ and /v1/, except for /v1/status and OpenAPIPath. It checks access by itself.
	Console http.Handler
}

// ensureDefaults fills in zero values.
func (c *Config) ensureDefaults() {
	c.Namespace = cmp.Or(c.Namespace, "raftmq")
	c.Logger = cmp.Or(c.Logger, hclog.NewNullLogger())
}

// Report takes one figure, named as a Metric is. It is an alias, so that a part needs no import to list its metrics.
type Report = func(name, help string, value float64)

// Flag is the value of a gauge that says yes or no.
func Flag(set bool) float64 {
	if set {
		return 1
	}
	return 0
}

// Kind of a Metric.
type Kind uint8

// Kinds: a Gauge goes up and down, a Counter only up (names end in _total).
const (
	Gauge Kind = iota
	Counter
)

// Metric is one figure as data. Value is called at each scrape.
type Metric struct {
	// Name without the namespace, with its unit: "commitlog_max_offset_bytes".
	Name   string
	Help   string
	Kind   Kind
	Labels map[string]string
	Value  func() float64
}

// drainTimeout is how long Close lets running requests finish. A scrape takes milliseconds; a
// pprof profile is cut.
const drainTimeout = time.Second

// Server is the HTTP page. New opens it, Close ends it.
type Server struct {
	cfg       Config
	registry  *prometheus.Registry // has the figures of the process, which outlast any Pages
	shown     atomic.Pointer[shown]
	serveOnce sync.Once
	listener  net.Listener
	http      *http.Server
	sink      *sink
	wg        sync.WaitGroup

	closeOnce sync.Once
	closeErr  error
}

// New binds the address and sets up the registry and the process-wide go-metrics sink: what
// Raft and gossip wrote before is lost. Nothing is answered until Serve.
func New(cfg Config) (*Server, error) {
	cfg.ensureDefaults()
	registry := prometheus.NewRegistry()
	registry.MustRegister(collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	l, err := net.Listen("tcp", cfg.Listen)
	if err != nil {
		return nil, fmt.Errorf("metrics: listen on %s: %w", cfg.Listen, err)
	}
	if cfg.TLS != nil {
		l = cfg.TLS.Listen(l)
	}
	sink, err := installSink(cfg.Namespace, registry)
	if err != nil {
		l.Close()
		return nil, err
	}
	s := &Server{cfg: cfg, registry: registry, listener: l, sink: sink}
	s.http = &http.Server{
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			s.shown.Load().all.ServeHTTP(w, r)
		}),
		ReadHeaderTimeout: 5 * time.Second,
		IdleTimeout:       2 * time.Minute,
		ConnState:         new(connections).changed,
		MaxHeaderBytes:    64 << 10,
		ErrorLog:          cfg.Logger.StandardLogger(&hclog.StandardLoggerOptions{ForceLevel: hclog.Debug}),
	}
	return s, nil
}

// Addr is the address it listens on.
func (s *Server) Addr() net.Addr { return s.listener.Addr() }

// shown has the handlers of the present Pages.
type shown struct{ all, metrics http.Handler }

// Serve answers requests with these pages until the next call, or Close. It returns at once.
func (s *Server) Serve(p Pages) error {
	own, err := newRegistry(s.cfg.Namespace, p)
	if err != nil {
		return err
	}
	metrics := withBrokerGroup(s.metrics(own, p.Text), p.BrokerGroup)
	s.shown.Store(&shown{s.handler(p, metrics), metrics})
	s.serveOnce.Do(func() {
		s.wg.Go(func() {
			if err := s.http.Serve(s.listener); err != nil && !errors.Is(err, http.ErrServerClosed) {
				s.cfg.Logger.Error("the HTTP server has stopped", "address", s.Addr().String(), "error", err)
			}
		})
	})
	return nil
}

// Close stops the page and removes the go-metrics sink. A second call is harmless.
func (s *Server) Close() error {
	s.closeOnce.Do(func() {
		ctx, cancel := context.WithTimeout(context.Background(), drainTimeout)
		defer cancel()
		if err := s.http.Shutdown(ctx); err != nil {
			// Only requests that outlasted the drain (a profile) are left: cut them.
			s.closeErr = s.http.Close()
		}
		s.listener.Close() // if Serve was never called; a second close is harmless
		s.wg.Wait()
		s.sink.uninstall()
	})
	return s.closeErr
}
