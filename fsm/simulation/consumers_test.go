package simulation

import (
	"context"
	"slices"
	"strconv"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/messaging"
	"raftmq/fsm/pop"
	"raftmq/scripts/accounted"
)

const (
	wantedTag = "wanted"
	// deadAfter is after how many failures a message becomes a dead letter.
	deadAfter = 3
)

// group is a consumer group that pops all topics.
type group struct {
	name      string
	consumers int // of each topic
	ordered   bool
	byKey     bool // it gets one message of each message group at a time
	picky     bool // it wants one tag, and fails hopeless messages
	asleep    bool // it consumes nothing until the faults have ended
	watched   bool // an operator releases some of the messages that it holds
}

var groups = []group{
	{name: "concurrent", consumers: 2},
	{name: "watched", consumers: 1, watched: true},
	{name: "orderly", consumers: 1, ordered: true},
	{name: "by-key", consumers: 2, byKey: true},
	{name: "picky", consumers: 1, picky: true},
	{name: "asleep", consumers: 1, asleep: true},
}

// delivery is a message that a consumer holds.
type delivery struct {
	accounted.Event
	handle pop.Handle
	id     string // by which an operator names it
}

func (w *world) request(g group, topic string) pop.Request {
	req := pop.Request{Group: g.name, Topic: topic, QueueID: pop.AllQueues, Max: 8, FromFirst: true, Ordered: g.ordered,
		Invisible: max(time.Second, 2*w.timeout), Wait: 2 * time.Second}
	req.MessageGroups, req.OneAtATime = g.byKey, g.byKey
	if g.picky {
		req.Match = func(code int64) bool { return code == int64(record.JavaHash(wantedTag)) }
		req.Deliveries, req.Silences = deadAfter, pop.AlwaysReports
	}
	return req
}

// consume is one consumer. It runs until the books are closed.
func (w *world) consume(g group, topic string, luck dice) {
	for req := w.request(g, topic); w.holds(func() bool { return !w.books.closed }); {
		if g.asleep && w.holds(func() bool { return !w.books.stopping }) {
			time.Sleep(time.Second)
			continue
		}
		batch, _ := w.receive(g, req) // after an error there is nothing to work on
		for _, d := range batch {
			// An orderly consumer does not go on after a failure.
			if !w.work(g, d, luck) && g.ordered {
				break
			}
		}
	}
}

// receive records the messages of one receive.
func (w *world) receive(g group, req pop.Request) ([]delivery, error) {
	var start time.Duration
	w.locked(func() { start = w.nowLocked() })
	batch, err := invoke(w, func(ctx context.Context, p *process) (batch []delivery, err error) {
		b, err := p.broker.Pop.Receive(ctx, req)
		if err != nil {
			return nil, err
		}
		defer b.Release()
		for _, m := range b.Messages {
			e := accounted.Event{Kind: accounted.Deliver, Start: start, Group: req.Group, Topic: req.Topic,
				Message: string(m.Record.Body()), Copy: originOf(m.Record)}
			e.Until = time.UnixMilli(m.Handle.PopTime + m.Handle.Invisible).Sub(w.began)
			// The attempt stays the same at the limit, and after an operator's release.
			if !g.watched && (req.Deliveries == 0 || m.Attempt < req.Deliveries) {
				e.Attempt = int(m.Attempt)
			}
			batch = append(batch, delivery{e, m.Handle, pop.Describe("", m.Record).ID})
		}
		return batch, nil
	})
	w.locked(func() {
		for _, d := range batch {
			d.End = w.nowLocked()
			w.addLocked(d.Event)
		}
	})
	return batch, err
}

// originOf is the offset of a message's first record in the commit log.
func originOf(r record.View) int64 {
	if id, ok := record.Property(r.Properties(), record.PropertyOriginMessageID); ok {
		if offset, err := strconv.ParseInt(string(id[len(id)-16:]), 16, 64); err == nil {
			return offset
		}
	}
	return r.PhyOffset()
}

// work gives a message to the listener, and reports whether it is known to be consumed.
func (w *world) work(g group, d delivery, luck dice) (consumed bool) {
	as := func(kind accounted.Kind) accounted.Event { d.Kind = kind; return d.Event }
	hopeless := g.picky && w.holds(func() bool { return w.books.jobs[d.Message].hopeless })
	switch {
	case hopeless && luck.chance(0.2): // as a push consumer of a FIFO group does
		w.record(as(accounted.Fail), nil)
		w.record(as(accounted.Release), func() error {
			_, err := invoke(w, func(ctx context.Context, p *process) (any, error) {
				return nil, p.broker.Pop.DeadLetter(ctx, g.name, d.Topic, d.handle)
			})
			return err
		})
		return false
	case hopeless || luck.chance(0.05):
		w.record(as(accounted.Fail), nil)
		w.record(as(accounted.Release), func() error {
			_, err := invoke(w, func(ctx context.Context, p *process) (pop.Handle, error) {
				soon := pop.Change{Invisible: 100 * time.Millisecond, Failed: true}
				return p.broker.Pop.ChangeInvisible(ctx, g.name, d.Topic, d.handle, soon)
			})
			return err
		})
		return false
	case g.watched && luck.chance(0.1):
		w.record(as(accounted.Release), func() error {
			_, err := invoke(w, func(ctx context.Context, p *process) ([]pop.Unfinished, error) {
				p.broker.releasing <- struct{}{}
				defer func() { <-p.broker.releasing }()
				return p.broker.InFlight.Release(ctx,
					messaging.Intervention{Selection: pop.Selection{Group: g.name}, ID: d.id})
			})
			if err == nil {
				w.locked(func() { w.tally.events["message that an operator has released"]++ })
			}
			return err
		})
		return false
	case luck.chance(0.05): // its time passes
		w.record(as(accounted.Fail), nil)
		return false
	}
	return w.record(as(accounted.Consume), func() error {
		stale, err := invoke(w, func(ctx context.Context, p *process) ([]bool, error) {
			return p.broker.Pop.Ack(ctx, g.name, d.Topic, []pop.Handle{d.handle})
		})
		if err == nil && slices.Contains(stale, true) {
			return pop.ErrStale
		}
		return err
	}) == nil
}
