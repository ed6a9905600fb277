package clients

import (
	"sync/atomic"
	"time"
)

// activity records the requests of a consumer. A stock client sends its heartbeats to all brokers from one thread, so
// a broker that does not respond can delay them for minutes, while the client goes on consuming from other brokers.
type activity struct {
	seen atomic.Bool // a request has come since the last call of collect
	last time.Time   // guarded by the registry's lock
}

// collect gives a time to the requests since its last call, so that a request does not have to read the clock.
func (a *activity) collect(now time.Time) {
	if a.seen.Swap(false) {
		a.last = now
	}
}

// NoteRequest counts a request as a sign of life of the consumer on a connection. It does not allocate.
func (r *Registry) NoteRequest(group []byte, conn uint64) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	g := r.mu.consumers[string(group)]
	if g == nil {
		return
	}
	if member := g.members[conn]; member != nil && !member.activity.seen.Load() {
		member.activity.seen.Store(true)
	}
}
