package metrics

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/pprof"
	"sync"

	"github.com/prometheus/client_golang/prometheus/promhttp"
)

const indexPage = `/metrics        Prometheus metrics
/health/live    200 while the process is healthy
/health/ready   200 while it can serve clients
/health/leader  200 while it leads and takes writes
/v1/status      what this node is and how it is doing, as JSON
/debug/pprof/   profiles
`

func (s *Server) handler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", s.metrics())
	mux.HandleFunc("GET /health/live", health("live", s.cfg.Live))
	mux.HandleFunc("GET /health/ready", health("ready", s.cfg.Ready))
	mux.HandleFunc("GET /health/leader", health("leader", s.cfg.Leader))
	if s.cfg.Status != nil {
		mux.HandleFunc("GET /v1/status", s.status)
	}
	if !s.cfg.NoPprof {
		mux.HandleFunc("GET /debug/pprof/", pprof.Index)
		mux.HandleFunc("GET /debug/pprof/cmdline", pprof.Cmdline)
		mux.HandleFunc("GET /debug/pprof/profile", pprof.Profile)
		mux.HandleFunc("GET /debug/pprof/symbol", pprof.Symbol)
		mux.HandleFunc("POST /debug/pprof/symbol", pprof.Symbol)
		mux.HandleFunc("GET /debug/pprof/trace", pprof.Trace)
	}
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		fmt.Fprint(w, indexPage)
	})
	pages := s.cfg.Access.guard(mux)
	if s.cfg.Console == nil {
		return pages
	}
	all := http.NewServeMux()
	all.Handle("/", pages)
	all.Handle("/v1/status", pages)
	all.Handle("/v1/", s.cfg.Console)
	all.Handle("/ui/", s.cfg.Console)
	return all
}

// metrics answers in the text format, whatever else a scraper accepts, so that Text can follow the registry's figures.
// It does not compress: that would cost several times more than writing a page of many series.
func (s *Server) metrics() http.Handler {
	registry := promhttp.HandlerFor(s.registry, promhttp.HandlerOpts{
		// One bad figure must not hide the others.
		ErrorHandling:      promhttp.ContinueOnError,
		ErrorLog:           promLogger{s},
		DisableCompression: true,
	})
	var scratch sync.Pool // *[]byte
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.Header.Del("Accept")
		registry.ServeHTTP(w, r)
		if s.cfg.Text == nil {
			return
		}
		page, ok := scratch.Get().(*[]byte)
		if !ok {
			page = new([]byte)
		}
		*page = s.cfg.Text((*page)[:0])
		// The error of a client that has disconnected is ignored.
		_, _ = w.Write(*page)
		scratch.Put(page)
	})
}

// WriteMetrics writes the page of metrics.
func (s *Server) WriteMetrics(w io.Writer) error {
	r, err := http.NewRequest(http.MethodGet, "/metrics", nil)
	if err != nil {
		return err
	}
	page := &writtenPage{w: w, header: http.Header{}}
	s.metrics().ServeHTTP(page, r)
	return page.err
}

// writtenPage is an answer that goes somewhere else than to an HTTP client.
type writtenPage struct {
	w      io.Writer
	header http.Header
	err    error
}

func (p *writtenPage) Header() http.Header { return p.header }
func (p *writtenPage) WriteHeader(int)     {}
func (p *writtenPage) Write(b []byte) (n int, err error) {
	n, err = p.w.Write(b)
	p.err = cmp.Or(p.err, err)
	return n, err
}

// healthAnswer is the one-line body of the health pages.
type healthAnswer struct {
	Check  string `json:"check"`
	OK     bool   `json:"ok"`
	Reason string `json:"reason,omitempty"`
}

func health(name string, check func() error) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		a, code := healthAnswer{Check: name, OK: true}, http.StatusOK
		if check != nil {
			if err := check(); err != nil {
				a.OK, a.Reason, code = false, err.Error(), http.StatusServiceUnavailable
			}
		}
		writeJSON(w, code, a)
	}
}

func (s *Server) status(w http.ResponseWriter, _ *http.Request) {
	writeJSON(w, http.StatusOK, s.cfg.Status())
}

func writeJSON(w http.ResponseWriter, code int, v any) {
	b, err := json.Marshal(v)
	if err != nil {
		http.Error(w, "encode answer: "+err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(code)
	// The error of a client that has disconnected is ignored.
	_, _ = w.Write(append(b, '\n'))
}

// promLogger writes promhttp's errors to this node's log.
type promLogger struct{ s *Server }

func (l promLogger) Println(v ...any) {
	l.s.cfg.Logger.Warn("cannot gather metrics", "error", fmt.Sprint(v...))
}
