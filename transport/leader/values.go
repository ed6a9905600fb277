package leader

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"raftmq/transport"
	"raftmq/transport/remoting"
)

// Values is Router.Only for requests that set or get a value, such as the consumer offset of a
// queue. A client cannot wait for a one-way request, so this node does: later requests for the same
// value do not overtake it on the way to the leader. Register the handlers with HandleInline.
type Values struct {
	router *Router
	name   func(cmd *remoting.Command) string
	active atomic.Int64 // len(newest), for requests that do not take mu

	mu     sync.Mutex
	newest map[string]*update // by the value's name, until the update has ended
}

// update is a one-way request that sets a value. At most two exist for a value: one on its way to
// the leader, and one that waits for it and is replaced by a later one. Guarded by Values.mu.
type update struct {
	request request
	started bool
	ended   chan struct{}
}

// Values returns a Values. name returns the name of the value that a request is for.
func (l *Router) Values(name func(cmd *remoting.Command) string) *Values {
	return &Values{router: l, name: name, newest: map[string]*update{}}
}

// Set wraps a handler that replaces the value. A request with a response takes effect at most once, because another
// client may set the value between two tries.
func (v *Values) Set(fail GiveUp, h transport.Handler) transport.Handler {
	return func(r transport.Responder, cmd *remoting.Command) {
		if v.direct(cmd) {
			h(r, cmd)
			return
		}
		req := v.router.handledBy(h, r, cmd, fail)
		if r.OneWay {
			v.enqueue(v.name(cmd), req)
			return
		}
		req.atMostOnce = true
		v.finishAfterUpdates(req) // Its client waits for the response if the order matters.
	}
}

// Get wraps a handler that reads the value.
func (v *Values) Get(fail GiveUp, h transport.Handler) transport.Handler {
	return func(r transport.Responder, cmd *remoting.Command) {
		if v.direct(cmd) {
			h(r, cmd)
			return
		}
		v.finishAfterUpdates(v.router.handledBy(h, r, cmd, fail))
	}
}

// finishAfterUpdates finishes a request on a goroutine of its own, behind the present updates of its value.
func (v *Values) finishAfterUpdates(req request) {
	before := v.pending(req.cmd)
	if !v.router.Go(func() {
		if before != nil && !before.endsBy(req.deadline) {
			req.fail(req.r)
			return
		}
		v.router.finish(req)
	}) {
		req.fail(req.r)
	}
}

// direct reports whether this node can run the request at once.
func (v *Values) direct(cmd *remoting.Command) bool { return v.pending(cmd) == nil && v.router.Leads() }

// pending returns the newest update of the request's value that has not ended, or nil.
func (v *Values) pending(cmd *remoting.Command) *update {
	if v.active.Load() == 0 {
		return nil
	}
	name := v.name(cmd)
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.newest[name]
}

// enqueue puts a one-way request behind the value's other updates. If too many requests wait, it is
// dropped.
func (v *Values) enqueue(name string, req request) {
	v.mu.Lock()
	defer v.mu.Unlock()
	before := v.newest[name]
	if before != nil && !before.started {
		before.request = req
		return
	}
	u := &update{request: req, ended: make(chan struct{})}
	if v.router.Go(func() { v.deliver(name, before, u) }) {
		v.newest[name] = u
		v.active.Store(int64(len(v.newest)))
	}
}

func (v *Values) deliver(name string, before, u *update) {
	defer close(u.ended)
	if before != nil {
		<-before.ended
	}
	v.mu.Lock()
	u.started = true
	v.mu.Unlock()

	for !v.attempt(u.request) {
	}

	v.mu.Lock()
	defer v.mu.Unlock()
	if v.newest[name] == u {
		delete(v.newest, name)
		v.active.Store(int64(len(v.newest)))
	}
}

// attempt serves or forwards an update, or gives up at its deadline. It returns false if leadership
// changed first: a former leader that does not answer must not hold up the requests behind it.
func (v *Values) attempt(req request) (ended bool) {
	limit, stop := context.WithDeadline(v.router.ctx, req.deadline)
	defer stop()
	ctx, cancel := context.WithCancel(limit)
	defer cancel()
	changed := v.router.changed()
	v.router.Spawn(func() {
		select {
		case <-changed:
			cancel()
		case <-ctx.Done():
		}
	})
	_, err := v.router.Do(ctx, Patience, req.cmd, req.serve)
	if err == nil {
		return true
	}
	if ctx.Err() != nil && limit.Err() == nil {
		return false
	}
	req.fail(req.r)
	return true
}

// endsBy waits for the update's end; false if the deadline comes first.
func (u *update) endsBy(deadline time.Time) bool {
	select {
	case <-u.ended:
		return true
	case <-time.After(time.Until(deadline)):
		return false
	}
}
