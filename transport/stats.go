package transport

import (
	"sync/atomic"
)

// Stats are counters since start, gauges now.
type Stats struct {
	Conns    int64 // open connections
	Plain    int64 // those of them that have sent a request without TLS
	InFlight int64 // requests whose answer is not yet written
	Backlog  int64 // bytes queued to be written, with what they cost in memory

	Accepted  uint64 // connections
	Requests  uint64 // dispatched, one-way included
	Responses uint64 // answers written

	BytesRead, BytesWritten uint64

	BadFrames        uint64 // connections closed for bytes that are no frame
	Unsupported      uint64 // requests with a code that has no handler
	Busy             uint64 // requests refused because the worker queue was full
	SlowConnsDropped uint64 // connections closed because the peer did not read
	IdleConnsClosed  uint64
	ConnsRefused     uint64 // closed at once: MaxConns
	PlainRefused     uint64 // closed because TLS is required
	FailedHandshakes uint64 // of TLS
	Panics           uint64 // of handlers
	DoubleAnswers    uint64 // second answers to one request, dropped
	FailedAnswers    uint64 // answers replaced by an error: too large or malformed
}

// Metrics reports the figures by their names as metrics.
func (s Stats) Metrics(gauge, counter func(name, help string, value float64)) {
	gauge("client_connections", "open client connections", float64(s.Conns))
	gauge("client_backlog_bytes", "memory used by responses that wait to be written to clients, in bytes",
		float64(s.Backlog))
	counter("client_requests_total", "requests from clients", float64(s.Requests))
	gauge("client_plain_connections", "open client connections without TLS", float64(s.Plain))
	counter("client_plain_refusals_total", "connections closed because --tls-mode requires TLS",
		float64(s.PlainRefused))
	counter("client_tls_handshake_failures_total", "connections closed because their TLS handshake failed",
		float64(s.FailedHandshakes))
	counter("client_bad_frames_total", "connections closed for a malformed frame", float64(s.BadFrames))
}

type counters struct {
	accepted, requests, responses                  atomic.Uint64
	bytesRead, bytesWritten                        atomic.Uint64
	badFrames, unsupported, busy, slow, idle, full atomic.Uint64
	plainRefused, failedHandshakes                 atomic.Uint64
	panics, doubleAnswers, failedAnswers           atomic.Uint64
}

// ConnLimit returns how many connections count towards Config.MaxConns, on all servers that share it, and that limit.
func (s *Server) ConnLimit() (open, limit int64) {
	return s.cfg.OpenConns.Load(), int64(s.cfg.MaxConns)
}

// Stats returns a snapshot. A connection's reader publishes its counts once per burst.
func (s *Server) Stats() Stats {
	st := Stats{
		Backlog:          s.backlog.bytes.Load(),
		Accepted:         s.stats.accepted.Load(),
		Requests:         s.stats.requests.Load(),
		Responses:        s.stats.responses.Load(),
		BytesRead:        s.stats.bytesRead.Load(),
		BytesWritten:     s.stats.bytesWritten.Load(),
		BadFrames:        s.stats.badFrames.Load(),
		Unsupported:      s.stats.unsupported.Load(),
		Busy:             s.stats.busy.Load(),
		SlowConnsDropped: s.stats.slow.Load(),
		IdleConnsClosed:  s.stats.idle.Load(),
		ConnsRefused:     s.stats.full.Load(),
		PlainRefused:     s.stats.plainRefused.Load(),
		FailedHandshakes: s.stats.failedHandshakes.Load(),
		Panics:           s.stats.panics.Load(),
		DoubleAnswers:    s.stats.doubleAnswers.Load(),
		FailedAnswers:    s.stats.failedAnswers.Load(),
	}
	for _, c := range s.snapshot() {
		st.Conns++
		if c.secure.Load() == nil && c.lastCode.Load() != 0 {
			st.Plain++
		}
		st.InFlight += c.out.pending()
	}
	return st
}
