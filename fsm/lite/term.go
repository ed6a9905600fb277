package lite

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"raftmq/commitlog/liteindex"
	"raftmq/fsm/pop"
	"raftmq/fsm/pop/inflight"
)

// term is what one leadership keeps in memory. All of it follows from the index, the tables and the receives.
type term struct {
	*Service
	ctx    context.Context // ends with the leadership
	began  time.Time
	logEnd int64 // at its beginning

	lines   lines
	clients clients
	turns   turns
	// deferred counts the streams that wait for a retry. It is kept only while many streams are in flight.
	deferred atomic.Int64
	// deadlinesUntil is the time, in Unix milliseconds, up to which each passed deadline has had its event. It stands
	// still while the loop of deadlines waits for a command.
	deadlinesUntil atomic.Int64
	republish      chan struct{}

	inboxMu sync.Mutex // Apply takes it, so no other lock is taken with it
	inbox   []event
	noted   chan struct{}
}

// event says that streams may have become ready. Without a consumer group, it concerns all of the topic. It names the
// stream by its id or by its name, and with neither it concerns all streams.
type event struct {
	of     inflight.Subscription
	stream int64
	name   string
}

// Lead serves receives and does the leader's upkeep until ctx, which ends with the leadership.
func (s *Service) Lead(ctx context.Context) {
	t := &term{Service: s, ctx: ctx, began: time.Now(), logEnd: s.cfg.Store.PublishedEnd()}
	t.lines.idAt = s.index.IDAt
	t.lines.byTopic = map[string]map[string]*groupLines{}
	t.clients.all = map[Member]*client{}
	t.turns.taken = map[turn]chan struct{}{}
	t.republish = make(chan struct{}, 1)
	t.noted = make(chan struct{}, 1)
	s.state.Observe(t)
	defer s.state.Observe(nil)
	s.sets.Observe(t)
	defer s.sets.Observe(nil)
	s.term.Store(t)
	defer s.term.Store(nil)

	var wg sync.WaitGroup
	for _, loop := range []func(){t.wakeForEvents, t.saveRegularly, t.tidyRegularly, t.republishOnDemand} {
		wg.Go(loop)
	}
	wg.Go(t.handOverRegularly)
	wg.Wait()
}

// leading returns the present term. Lead begins a moment after the node has become the leader.
func (s *Service) leading(ctx context.Context) (t *term, _ error) {
	tries := 0
	err := await(ctx, func() bool {
		if t = s.term.Load(); t != nil && t.ctx.Err() != nil {
			t = nil
		}
		tries++
		return t != nil || tries > 25
	})
	if err == nil && t == nil {
		err = pop.ErrReleased
	}
	return t, err
}

// sleep reports whether a time has passed within the term.
func (t *term) sleep(d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-t.ctx.Done():
		return false
	}
}

// Moved implements recent.Observer. Apply calls it for each take, acknowledgement, change, dead letter and reset.
func (t *term) Moved(of inflight.Subscription, stream int64) { t.note(event{of: of, stream: stream}) }

// Retired implements recent.Observer.
func (t *term) Retired(of inflight.Subscription) { t.note(event{of: of}) }

// Subscribed implements subscriptions.Observer.
func (t *term) Subscribed(m Member, name string) { t.note(event{of: m.Subscription, name: name}) }

// Evicted implements subscriptions.Observer.
func (t *term) Evicted(m Member, name string) {
	if notify := t.onEviction.Load(); notify != nil {
		(*notify)(m, name)
	}
}

func (t *term) note(e event) {
	t.inboxMu.Lock()
	defer t.inboxMu.Unlock()
	if last := len(t.inbox) - 1; last >= 0 && t.inbox[last] == e {
		return
	}
	t.inbox = append(t.inbox, e)
	select {
	case t.noted <- struct{}{}:
	default:
	}
}

func (t *term) wakeForEvents() {
	const keptEvents = 4096
	var events []event
	var groups []string
	for {
		select {
		case <-t.noted:
		case <-t.ctx.Done():
			return
		}
		t.inboxMu.Lock()
		events, t.inbox = t.inbox, events[:0]
		t.inboxMu.Unlock()
		for _, e := range events {
			groups = append(groups[:0], e.of.Group)
			if e.of.Group == "" {
				groups = t.lines.groupsOf(groups[:0], e.of.Topic)
			}
			for _, e.of.Group = range groups {
				t.wake(e)
			}
		}
		if cap(events) > keptEvents {
			events = nil
		}
	}
}

func (t *term) wake(e event) {
	var stream liteindex.Stream
	var err error
	switch {
	case e.stream != 0:
		stream, err = t.byID(e.of, e.stream)
	case e.name != "":
		stream, err = t.byName(e.of, e.name)
	default:
		t.lines.outdate(e.of)
	}
	if err != nil {
		t.lines.outdate(e.of)
	} else if t.isReady(e.of, &stream) {
		t.lines.offer(e.of, append(t.sets.Subscribers(e.of, stream.Name), everyone), &stream)
	}
}
