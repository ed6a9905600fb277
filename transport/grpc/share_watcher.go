package grpc

import (
	"context"
	"slices"
	"sync"
	"time"
)

const (
	// watcherLingers is how long a shareWatcher outlasts its last receive, whose consumer usually asks again at once.
	watcherLingers = time.Second
	// watcherBackoff follows a notify that was refused.
	watcherBackoff = 250 * time.Millisecond
)

// shareWatcher waits at all shares of a topic for this node's receives with the same subscription, and wakes one at a
// time. With a notify of each receive, one message would wake them all.
type shareWatcher struct {
	found chan string // the broker group of a share that has something
	ctx   context.Context
	leave func()
	// Guarded by shareWatchers.mu.
	users   int
	watched map[string]bool
}

func (w *shareWatcher) leaveSoon() { time.AfterFunc(watcherLingers, w.leave) }

type shareWatchers struct {
	mu  sync.Mutex
	all map[take]*shareWatcher
}

// join returns the shareWatcher for a receive. leaveSoon must follow.
func (ws *shareWatchers) join(c *call, t *take, shares []share) *shareWatcher {
	// It has no user: it only says where to try, and each take is checked.
	key := take{Group: t.Group, Topic: t.Topic, Filter: t.Filter, Push: t.Push}
	if t.Lite { // Each lite consumer has its own set.
		key.Lite, key.User, key.ClientID, key.Arrived = true, t.User, t.ClientID, t.Arrived
	}
	ws.mu.Lock()
	defer ws.mu.Unlock()
	w := ws.all[key]
	if w == nil {
		ctx, cancel := context.WithCancel(c.connection.generation.leaving)
		w = &shareWatcher{found: make(chan string), ctx: ctx, watched: map[string]bool{}}
		w.leave = func() {
			ws.mu.Lock()
			defer ws.mu.Unlock()
			w.users--
			if w.users == 0 {
				delete(ws.all, key)
				cancel()
			}
		}
		ws.all[key] = w
	}
	w.users++
	for _, one := range shares {
		if name := one.BrokerGroup; !w.watched[name] {
			w.watched[name] = true
			c.server.wg.Go(func() {
				w.watch(c.server, key, name)
				ws.mu.Lock()
				defer ws.mu.Unlock()
				delete(w.watched, name)
			})
		}
	}
	return w
}

// watch ends with the shareWatcher, or with the share.
func (w *shareWatcher) watch(s *Server, t take, brokerGroup string) {
	for w.ctx.Err() == nil {
		t.until = time.Now().Add(defaultWait)
		ctx, cancel := context.WithDeadline(w.ctx, t.until.Add(maxHold))
		found, err := notify.ask(ctx, s, brokerGroup, noClient, &t)
		cancel()
		var wake chan string
		var pause <-chan time.Time
		switch {
		case err == nil && !*found:
			continue
		case err == nil:
			wake = w.found
		case !slices.ContainsFunc(s.shares(t.Topic), func(s share) bool { return s.BrokerGroup == brokerGroup }):
			return
		default:
			pause = time.After(watcherBackoff)
		}
		select {
		case wake <- brokerGroup:
		case <-pause:
		case <-w.ctx.Done():
		}
	}
}
