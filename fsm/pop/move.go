package pop

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/pop/inflight"
	"raftmq/fsm/queues"
)

// A group has two kinds of retry topics, and most consumers read only one of them. A move takes the retries that wait
// in a queue and stores their copies in the other kind. One entry does both, so each retry is moved once.

// MoveToPullers moves some of the retries that wait for a receive to the retry topic that pullers read. It reports
// whether another call may find more.
func (e *Engine) MoveToPullers(ctx context.Context, of inflight.Subscription) (more bool, err error) {
	k := inflight.Key{Subscription: of, Place: inflight.Place{Retry: true}}
	retryTopic := k.Stored()
	return e.move(ctx, k, func(m *record.Message) (copying, bool) {
		return copying{of: of, to: record.RetryPrefix + of.Group}, IsRetryOf(of.Topic, retryTopic, m.Properties)
	})
}

// MoveToReceivers is the opposite of MoveToPullers, for one queue of the retry topic that pullers read. The retries of
// a topic that was deleted are dropped, as those of POP are.
func (e *Engine) MoveToReceivers(ctx context.Context, group string, queueID int32) (more bool, err error) {
	k := inflight.KeyOf(group, record.RetryPrefix+group, queueID)
	return e.move(ctx, k, func(m *record.Message) (c copying, own bool) {
		if IsRetryOfAnother(m.Properties, k.Topic) {
			return c, false
		}
		c.of = inflight.Subscription{Group: group, Topic: record.TopicOfCopy(group, m.Properties)}
		m.Properties = record.AppendPropertiesWithout(nil, m.Properties, record.PropertyDelay, record.PropertyRealTopic,
			record.PropertyRealQueueID)
		if c.of.Topic == "" || c.of.Topic == k.Topic {
			return c, true // no receive can ask for it
		}
		_, exists := e.cfg.Tables.Topic(c.of.Topic)
		if !exists && len(e.cfg.Tables.Shares(c.of.Topic)) > 0 {
			return c, true // nor for a topic that has moved to another broker group
		}
		c.to = record.PopRetryTopic(group, c.of.Topic)
		return c, exists
	})
}

// moving is a move that is being built.
type moving struct {
	take   inflight.Take
	expire inflight.Expire
	topics []string // to which the copies go
	dead   int      // copies that have become dead letters
}

// move moves what route calls the group's own, and passes over the rest.
func (e *Engine) move(
	ctx context.Context, k inflight.Key, route func(*record.Message) (c copying, own bool),
) (more bool, err error) {
	next, _ := e.state.Next(k)
	if next == inflight.NoOffset && k.Retry {
		return false, nil
	}
	r, head := e.reader(k), e.head(k.Group, k.Topic)
	in := inflight.Taken{Place: k.Place, First: r.First, Expected: next, Next: r.Next(next)}
	if _, begun := e.cfg.Tables.Start(k.Group, k.Stored()); begun && next == inflight.NoOffset {
		start, err := r.queues.StartOf(k.Group, r.topic, r.queueID, r.Span)
		if errors.Is(err, queues.ErrFetching) {
			return false, nil
		} else if err != nil {
			return false, err
		}
		in.Next = start.Offset
	}
	staying, _, _ := e.state.Ready(k, inflight.Want{First: r.First, Now: head.Now, Limit: 1})
	counted := next == inflight.NoOffset && r.First < r.End // without an offset, all of the queue counts as lag
	if len(staying) == 0 && in.Next == r.End && !counted {
		return false, nil
	}
	var views Batch
	defer views.Release()
	m := moving{take: inflight.Take{Head: head, PopTime: head.Now, Deadline: head.Now}}
	m.expire = inflight.Expire{Head: head, Place: k.Place}
	req, entry := store.GetRequest{Offset: in.Next, MaxMsgs: expireMessages}, inflight.Entry{}
	if len(staying) > 0 {
		entry = staying[0]
		req, m.take.PopTime = store.GetRequest{Offset: entry.Offset, MaxMsgs: 1}, max(head.Now, entry.PopTime+1)
	}
	got, err := r.getWithExpired(&views, req)
	if err != nil {
		return false, nil // The next round tries again, with a new span.
	}
	if got.Status == store.NoMatchedMessage && len(staying) == 0 { // This is a hole in the tier.
		in.Next = got.NextBeginOffset
	}
	for v := range got.Records {
		if len(m.expire.Records) > 0 && len(m.expire.Records)+len(v) > e.cfg.CommandBytes {
			break
		}
		copied, err := e.moveMessage(&m, v, pastOf(v, k.Retry).with(entry.Past()), route)
		if err != nil {
			return false, fmt.Errorf("message %d of %s: %w", v.QueueOffset(), k.Stored(), err)
		}
		pick := inflight.Pick{Offset: v.QueueOffset(), Flags: inflight.Last | entry.Suspension()}
		if len(staying) > 0 {
			in.Again = append(in.Again, pick) // with Last, it may leave
		} else if in.Next = pick.Offset + 1; copied {
			in.New = append(in.New, inflight.Pick{Offset: pick.Offset})
		}
	}
	if in.Next == next && len(in.Again) == 0 {
		return false, nil
	}
	m.take.Queues = []inflight.Taken{in}
	if err = e.proposeMove(ctx, &m); errors.Is(err, inflight.ErrOutdated) {
		return false, nil // a consumer reads this queue after all
	}
	return err == nil, err
}

// moveMessage adds the copy of a message. One that no consumer could get becomes a dead letter, so that it is seen and
// does not hold up the others.
func (e *Engine) moveMessage(
	m *moving, v record.View, before past, route func(*record.Message) (copying, bool),
) (copied bool, err error) {
	var stored record.Message
	if _, err := record.Decode(v, &stored); err != nil {
		return false, err
	}
	c, own := route(&stored)
	if !own || e.cfg.Queues.Expired(v) {
		return false, nil
	}
	stored.Properties = e.cfg.Tables.WithAge(stored.Properties, v, false)
	c.past, c.popTime = before, m.take.Now
	moved := stored
	if !e.toCopy(&moved, c) {
		c.to, moved, m.dead = record.DLQPrefix+c.of.Group, stored, m.dead+1
		if !e.toCopy(&moved, c) {
			moved.Properties = stored.Properties // they leave no room for more
		}
		if !record.ValidTopic(c.to) || int64(moved.Size()+record.BlankMinSize) > e.cfg.Store.SegmentSize() {
			return false, ErrNoCopy
		}
	}
	if !slices.Contains(m.topics, c.to) {
		m.topics = append(m.topics, c.to)
	}
	m.expire.Records = record.Append(m.expire.Records, &moved)
	m.expire.Exits = append(m.expire.Exits, inflight.Exit{Offset: v.QueueOffset(), PopTime: m.take.PopTime})
	return true, nil
}

// proposeMove proposes the take and the expiry as one entry. If the take is refused, so is the expiry.
func (e *Engine) proposeMove(ctx context.Context, m *moving) error {
	if len(m.topics) == 0 {
		return command.Await(ctx, e.cfg.Propose, m.take.Encode)
	}
	var begins []byte
	count := 2
	for _, topic := range m.topics {
		if err := e.cfg.EnsureTopic(topic); err != nil {
			return err
		}
		if begin := e.BeginRetries(m.take.Group, topic); begin != nil {
			begins, count = begin.Encode(begins, 0), count+1
		}
	}
	err := command.Await(ctx, func(p *command.Proposal) error {
		p.Count = count
		return e.cfg.ProposeRecords(p)
	}, func(dst []byte, millis int64) []byte {
		return append(m.expire.Encode(m.take.Encode(dst, millis), millis), begins...)
	})
	if err == nil && m.dead > 0 {
		e.deadLetters.Add(uint64(m.dead))
		e.cfg.Logger.Warn("retries have become dead letters, because they name no topic or the names of their group "+
			"and topic are too long for a retry topic", "group", m.take.Group, "messages", m.dead)
	}
	return err
}

// BeginRetries returns the command that gives a group an offset in a retry topic of POP, and that is refused if it has
// one. For any other topic it returns nil.
func (e *Engine) BeginRetries(group, topic string) *inflight.Take {
	k := inflight.KeyOf(group, topic, 0)
	if !k.Retry {
		return nil
	}
	return &inflight.Take{
		Head:   inflight.Head{Subscription: k.Subscription},
		Queues: []inflight.Taken{{Place: k.Place, Expected: inflight.NoOffset, Next: e.reader(k).End}},
	}
}
