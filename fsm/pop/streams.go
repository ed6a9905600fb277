package pop

import (
	"context"
	"errors"
	"slices"

	"raftmq/commitlog/liteindex"
	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/pop/inflight"
	"raftmq/fsm/queues"
)

// Package lite decides which streams of lite topics a receive reads. This file takes messages from these streams. Their
// acknowledgements, deadlines and dead letters are those of FIFO messages.

// Streams is what an Engine needs of lite.Service.
type Streams interface {
	// Locate finds one message of a stream, or returns queues.ErrGone or queues.ErrNotYet.
	Locate(k inflight.Key, offset int64) (liteindex.Location, error)
	// End returns the next offset of a stream, or false if that is not known.
	End(k inflight.Key) (offset int64, known bool)
	// Passed reports whether a consumer group is certain to be beyond an offset.
	Passed(k inflight.Key, offset int64) bool
	// Due names the queues in which deadlines have passed since the last call, up to a time in Unix milliseconds.
	Due(passed []inflight.Overdue, until int64)
}

// StreamTake is a take from streams that is being built. Commit must follow.
type StreamTake struct{ c choice }

// TakeFromStreams begins a take. The request's queue, filter, start and waiting time have no meaning for it.
func (e *Engine) TakeFromStreams(req Request) *StreamTake {
	req.Ordered = true
	t := &StreamTake{choice{e: e, req: &req, batch: &Batch{}, room: req.Max}}
	t.c.take.Head = e.head(req.Group, req.Topic)
	t.c.take.PopTime, t.c.take.Attempt = t.c.take.Now, req.attempt()
	return t
}

// Room returns how many messages still fit.
func (t *StreamTake) Room() int { return t.c.room }

// IsEmpty reports whether the take would change nothing.
func (t *StreamTake) IsEmpty() bool { return len(t.c.take.Queues) == 0 }

// Repeated returns the streams that an earlier receive with the same attempt id has got.
func (t *StreamTake) Repeated() []int64 {
	return t.c.e.state.StreamsOfAttempt(t.c.take.Subscription, t.c.take.Attempt)
}

// Add takes what a stream has to give. The stream has the consumer group's offset, and messages are consecutive from
// there on. With repeat, it takes only what the request's attempt holds already. An error concerns this stream alone.
func (t *StreamTake) Add(s *liteindex.Stream, messages []liteindex.Location, repeat bool) (err error) {
	c, k := &t.c, inflight.StreamKey(t.c.take.Subscription, s.ID)
	next, _ := c.e.state.Next(k)
	if next == inflight.NoOffset {
		next = s.Offset
	}
	in := inflight.Taken{Place: k.Place, First: s.First, Expected: next, Next: max(next, s.First), Indexed: s.Indexed}
	want := inflight.Want{First: s.First, Now: c.take.Now, Limit: c.room, Heads: c.req.OneAtATime}
	if repeat {
		want.Attempt = c.take.Attempt
	}
	ready, blocked, gone := c.e.state.Ready(k, want)
	mayBegin := !repeat && !blocked[inflight.StreamChain]
	clear(c.begun)
	for i := 0; i < len(messages) && c.room > 0 && err == nil; i++ {
		switch at := messages[i]; {
		case len(ready) > 0 && ready[0].Offset == at.Offset:
			err = t.read(at, func(v record.View) { c.redeliver(&in, v, &ready[0], repeat) })
			ready = ready[1:]
		case len(ready) == 0 && mayBegin && at.Offset == in.Next:
			err = t.read(at, func(v record.View) { t.deliverNext(&in, v) })
			mayBegin = !c.req.OneAtATime
		}
	}
	if len(in.Again)+len(in.New) > 0 || gone > 0 && !repeat {
		c.take.Queues = append(c.take.Queues, in)
		c.gone += gone
	}
	return err
}

// read calls add with a message, which it reads through the parent's queue as every other consumer does.
func (t *StreamTake) read(at liteindex.Location, add func(record.View)) error {
	r := reader{queues: t.c.e.cfg.Queues, topic: t.c.req.Topic, queueID: at.QueueID}
	got, err := r.getWithExpired(t.c.batch, store.GetRequest{Offset: at.QueueOffset, MaxMsgs: 1})
	if err != nil {
		return err
	}
	if got.Count == 0 || record.View(got.Buffers[0]).PhyOffset() != at.Position {
		return queues.ErrNotYet
	}
	add(got.Buffers[0])
	return t.c.refusal
}

func (t *StreamTake) deliverNext(in *inflight.Taken, v record.View) {
	pick := inflight.Pick{Offset: in.Next, Flags: inflight.Stays, Chain: inflight.StreamChain}
	if t.c.add(in.Place, v, &pick, pastOf(v, false)) {
		in.New = append(in.New, pick)
		in.Next++
	}
}

// Commit proposes the take and waits until it is applied. It gives back the messages of the streams that the consumer
// does not want any more by then. The batch is empty if a stream has changed meanwhile.
func (t *StreamTake) Commit(ctx context.Context, wanted func(stream int64) bool) (*Batch, error) {
	c, e := &t.c, t.c.e
	if t.IsEmpty() {
		c.batch.Release()
		return c.batch, c.refusal
	}
	c.finish()
	if err := command.Await(context.WithoutCancel(ctx), e.cfg.Propose, c.take.Encode); err != nil {
		c.batch.Release()
		if errors.Is(err, inflight.ErrOutdated) {
			return &Batch{}, nil
		}
		return nil, err
	}
	e.countLost(c.take.Subscription, c.gone)
	var unwanted []Handle
	keeps, stream := false, int64(0)
	c.batch.Messages = slices.DeleteFunc(c.batch.Messages, func(m Message) bool {
		if m.Handle.Stream != stream { // All messages of a stream share their fate.
			stream = m.Handle.Stream
			keeps = ctx.Err() == nil && wanted(stream)
		}
		if !keeps {
			unwanted = append(unwanted, m.Handle)
		}
		return !keeps
	})
	if len(unwanted) > 0 {
		e.Extend(c.req.Group, c.req.Topic, unwanted, 0, func([]bool, error) {})
	}
	if len(c.batch.Messages) == 0 {
		c.batch.Release()
		return c.batch, nil
	}
	e.delivered.Add(uint64(len(c.batch.Messages)))
	if e.cfg.Delivered != nil {
		e.cfg.Delivered(inflight.Key{Subscription: c.take.Subscription}, c.batch.Messages)
	}
	return c.batch, nil
}

// messageAt is queues.Reader.MessageAt for a queue or a stream.
func (e *Engine) messageAt(k inflight.Key, offset int64, use func(record.View) error) error {
	if k.Stream == 0 {
		return e.cfg.Queues.MessageAt(k.Stored(), k.QueueID, offset, use)
	}
	at, err := e.cfg.Streams.Locate(k, offset)
	if err != nil {
		return err
	}
	return e.cfg.Queues.MessageAt(k.Topic, at.QueueID, at.QueueOffset, use)
}
