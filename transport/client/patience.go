package client

import (
	"context"
	"sync"
	"time"

	"raftmq/transport/dial"
)

// progressPoll is how often a waiting caller looks for progress. It is well below every limit of WithPatience.
const progressPoll = 100 * time.Millisecond

// names has the addresses of host names for all connections of the process.
var names = new(dial.Dialer)

// patience is a context that ends after a time without progress.
type patience struct {
	context.Context // the parent
	limit           time.Duration
	timer           *time.Timer
	done            chan struct{}

	mu     sync.Mutex
	err    error     // guarded by mu
	expiry time.Time // guarded by mu
}

type patienceKey struct{}

// WithPatience is context.WithTimeout, but the time begins anew while this package makes progress for the context:
// while a large response arrives on a request's connection, and during the first lookup of a host name.
func WithPatience(parent context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	p := &patience{Context: parent, limit: limit, done: make(chan struct{}), expiry: time.Now().Add(limit)}
	if err := parent.Err(); err != nil {
		p.end(err)
	}
	p.timer = time.AfterFunc(limit, func() { p.end(context.DeadlineExceeded) })
	forget := context.AfterFunc(parent, func() { p.end(parent.Err()) })
	// Contexts that derive from a standard context need no goroutine, and context.Cause works for them.
	ctx, cancel := context.WithCancel(p)
	return ctx, func() {
		cancel()
		forget()
		p.timer.Stop()
	}
}

func (p *patience) end(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.err == nil {
		p.err = err
		close(p.done)
	}
}

// Done implements context.Context.
func (p *patience) Done() <-chan struct{} { return p.done }

// Err implements context.Context.
func (p *patience) Err() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.err
}

// Value implements context.Context.
func (p *patience) Value(key any) any {
	if key == (patienceKey{}) {
		return p
	}
	return p.Context.Value(key)
}

func patienceOf(ctx context.Context) *patience {
	p, _ := ctx.Value(patienceKey{}).(*patience)
	return p
}

// renew restarts all limits that a context has from WithPatience.
func renew(ctx context.Context) {
	for p := patienceOf(ctx); p != nil; p = patienceOf(p.Context) {
		p.mu.Lock()
		p.expiry = time.Now().Add(p.limit)
		p.timer.Reset(p.limit)
		p.mu.Unlock()
	}
}

// Expiry is ctx.Deadline with the limits of WithPatience. It returns when the context ends without further progress, so
// a later call may return a later time.
func Expiry(ctx context.Context) (expiry time.Time, limited bool) {
	expiry, limited = ctx.Deadline()
	for p := patienceOf(ctx); p != nil; p = patienceOf(p.Context) {
		p.mu.Lock()
		if !limited || p.expiry.Before(expiry) {
			expiry = p.expiry
		}
		p.mu.Unlock()
		limited = true
	}
	return expiry, limited
}

// awaitName waits for the first lookup of an address's host, or until ctx ends. Later lookups delay no connection.
func awaitName(ctx context.Context, addr string) {
	if OptionsOf(ctx).Dial != nil {
		return
	}
	for known := names.FirstLookup(addr); known != nil; {
		select {
		case <-known:
			return
		case <-ctx.Done():
			return
		case <-time.After(progressPoll):
			renew(ctx)
		}
	}
}

// await waits for the result of a request. It returns false if ctx ends first.
func (c *Client) await(ctx context.Context, response <-chan result) (result, bool) {
	var poll <-chan time.Time
	if patienceOf(ctx) != nil {
		poll = time.Tick(progressPoll)
	}
	for seen := c.continued.Load(); ; {
		select {
		case r := <-response:
			return r, true
		case <-ctx.Done():
			return result{}, false
		case <-poll:
		}
		if now := c.continued.Load(); now != seen {
			seen = now
			renew(ctx)
		}
	}
}

// frameParts reads a Client's socket, and counts the reads that continue a frame. Whole frames are no progress, because
// they are the responses to other requests.
type frameParts struct {
	client *Client
	begun  bool
}

func (f *frameParts) Read(b []byte) (int, error) {
	if f.begun {
		f.client.continued.Add(1)
	}
	f.begun = true
	return f.client.socket.Read(b)
}
