package lite

import (
	"maps"
	"slices"
	"sync"
	"time"

	"raftmq/fsm/pop"
	"raftmq/fsm/pop/inflight"
)

// client is what a term knows about a member beside its set. clients.mu guards it.
type client struct {
	seen time.Time
	// receives and changes count its calls that are under way.
	receives, changes int
	// holds has the streams that it has got while too many streams were in flight.
	holds []int64
}

type clients struct {
	mu       sync.Mutex // is taken before the locks of the tables
	all      map[Member]*client
	receives int
}

// update notes a sign of life of a member, and calls change with the lock held.
func (cs *clients) update(m Member, change func(*client)) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	c := cs.all[m]
	if c == nil {
		c = &client{}
		cs.all[m] = c
	}
	c.seen = time.Now()
	change(c)
}

// join counts a receive. Unless it fails, leave must follow.
func (cs *clients) join(m Member) (err error) {
	cs.update(m, func(c *client) {
		if c.receives >= pop.MaxWaiting || cs.receives >= pop.MaxWaitingTotal {
			err = pop.ErrTooManyWaiting
			return
		}
		c.receives++
		cs.receives++
	})
	return err
}

func (cs *clients) leave(m Member) {
	cs.update(m, func(c *client) {
		c.receives--
		cs.receives--
	})
}

func (cs *clients) forgetSilent() {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	maps.DeleteFunc(cs.all, func(_ Member, c *client) bool {
		return c.receives+c.changes == 0 && time.Since(c.seen) > silenceLimit
	})
}

// deferredFactor is how many times Config.MaxInFlight streams may wait for a retry before they count as in flight.
const deferredFactor = 10

// allowance returns how many messages a member may get now, and whether its streams must be noted with hold.
func (t *term) allowance(m Member) (messages int, crowded bool) {
	all := t.entries.StreamCount()
	countsDeferred := all >= deferredFactor*t.cfg.MaxInFlight
	if !countsDeferred && all-int(t.deferred.Load()) < t.cfg.MaxInFlight {
		return pop.MaxMessages, false
	}
	now, holder := t.cfg.Now().UnixMilli(), inflight.HolderOf(m.Client)
	t.clients.update(m, func(c *client) {
		c.holds = slices.DeleteFunc(c.holds, func(stream int64) bool {
			head, _ := t.entries.Head(inflight.StreamKey(m.Subscription, stream))
			return !head.Held(now) || head.Holder != holder || head.Deferred() && !countsDeferred
		})
		messages = max(pop.MaxMessages-len(c.holds), 0)
	})
	return messages, true
}

func (t *term) hold(m Member, b *pop.Batch) {
	t.clients.update(m, func(c *client) {
		for i := range b.Messages {
			if stream := b.Messages[i].Handle.Stream; !slices.Contains(c.holds, stream) {
				c.holds = append(c.holds, stream)
			}
		}
	})
}

func (t *term) countDeferred() {
	n := int64(0)
	if t.entries.StreamCount() >= t.cfg.MaxInFlight {
		for _, k := range t.entries.StreamKeys() {
			if head, _ := t.entries.Head(k); head.Deferred() {
				n++
			}
		}
	}
	t.deferred.Store(n)
}
