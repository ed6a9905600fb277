package metrics

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/pprof"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
)

// OpenAPIPath is where Config.OpenAPI is served. It needs no token, because it is the same on every node of a release.
const OpenAPIPath = "/v1/openapi.json"

const indexPage = `/metrics          Prometheus metrics
/health/live      200 while the process is healthy
/health/ready     200 while it can serve clients
/health/leader    200 while it leads and takes writes
/v1/status        what this node is and how it is doing, as JSON
/v1/openapi.json  the OpenAPI description of this port
/debug/pprof/     profiles
`

func (s *Server) handler(p Pages, metrics http.Handler) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", metrics)
	mux.HandleFunc("GET /health/live", health("live", p.Live))
	mux.HandleFunc("GET /health/ready", health("ready", p.Ready))
	mux.HandleFunc("GET /health/leader", health("leader", p.Leader))
	if p.Status != nil {
		mux.HandleFunc("GET /v1/status", func(w http.ResponseWriter, _ *http.Request) {
			writeJSON(w, http.StatusOK, p.Status())
		})
	}
	if s.cfg.OpenAPI != "" {
		mux.HandleFunc("GET "+OpenAPIPath, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			_, _ = io.WriteString(w, s.cfg.OpenAPI) // The error of a client that has disconnected is ignored.
		})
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
	if p.Console == nil {
		return pages
	}
	all := http.NewServeMux()
	all.Handle("/", pages)
	all.Handle("/v1/status", pages)
	all.Handle(OpenAPIPath, pages)
	all.Handle("/v1/", p.Console)
	all.Handle("/ui/", p.Console)
	return all
}

// metrics answers in the text format, whatever else a scraper accepts, so that Text can follow the registry's figures.
// It does not compress: that would cost several times more than writing a page of many series.
func (s *Server) metrics(own prometheus.Gatherer, text func([]byte) []byte) http.Handler {
	registry := promhttp.HandlerFor(prometheus.Gatherers{s.registry, own}, promhttp.HandlerOpts{
		// One bad figure must not hide the others.
		ErrorHandling:      promhttp.ContinueOnError,
		ErrorLog:           promLogger{s},
		DisableCompression: true,
	})
	var scratch sync.Pool // *[]byte
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.Header.Del("Accept")
		registry.ServeHTTP(w, r)
		if text == nil {
			return
		}
		page, ok := scratch.Get().(*[]byte)
		if !ok {
			page = new([]byte)
		}
		*page = text((*page)[:0])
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
	shown := s.shown.Load()
	if shown == nil {
		return errors.New("no metrics are served yet")
	}
	page := &writtenPage{w: w, header: http.Header{}}
	shown.metrics.ServeHTTP(page, r)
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

// Health is the one-line body of the health pages.
type Health struct {
	Check  string `json:"check"`
	OK     bool   `json:"ok"`
	Reason string `json:"reason,omitempty"`
}

func health(name string, check func() error) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		a, code := Health{Check: name, OK: true}, http.StatusOK
		if check != nil {
			if err := check(); err != nil {
				a.OK, a.Reason, code = false, err.Error(), http.StatusServiceUnavailable
			}
		}
		writeJSON(w, code, a)
	}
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
