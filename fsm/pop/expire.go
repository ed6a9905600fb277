package pop

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/pop/inflight"
)

const (
	// tick is how often the leader looks for deadlines that have passed.
	tick = 100 * time.Millisecond
	// expireMessages and expireBytes bound one command, and expireParallel the commands that are under way.
	expireMessages = 1024
	expireBytes    = 512 << 10
	expireParallel = 16
	// warnEvery is the least time between two warnings that messages cannot be delivered again.
	warnEvery = 30 * time.Second
)

// Run delivers again what was not acknowledged in time, until ctx ends with the leadership. Then it releases the
// receives that wait.
func (e *Engine) Run(ctx context.Context) {
	defer e.Release()
	var warned time.Time
	for ctx.Err() == nil {
		moved, err := e.expireDue(ctx)
		if err != nil && ctx.Err() == nil && time.Since(warned) > warnEvery {
			warned = time.Now()
			e.cfg.Logger.Warn("could not deliver unacknowledged messages again, retrying", "error", err)
		}
		if !moved {
			select {
			case <-ctx.Done():
			case <-time.After(tick):
			}
		}
	}
}

// expireDue handles each queue in which a deadline has passed with one command, and reports whether any was applied.
func (e *Engine) expireDue(ctx context.Context) (moved bool, failure error) {
	var mu sync.Mutex
	var wg sync.WaitGroup
	slots := make(chan struct{}, expireParallel)
	now := e.cfg.Now().UnixMilli()
	for _, due := range e.state.Due(now, expireMessages) {
		if len(due.Leaving) == 0 {
			e.wakeFor(due.Subscription, false)
			continue
		}
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			err := e.expire(ctx, due.Key, now, due.Leaving, false)
			mu.Lock()
			defer mu.Unlock()
			if moved = moved || err == nil; err != nil && !errors.Is(err, inflight.ErrOutdated) {
				failure = fmt.Errorf("group %s, queue %d of %s: %w", due.Group, due.QueueID, due.Stored(), err)
			}
		})
	}
	wg.Wait()
	return moved, failure
}

// DeadLetter moves a message that a consumer holds to the group's dead letters.
func (e *Engine) DeadLetter(ctx context.Context, group, topic string, h Handle) error {
	if _, err := refsOf([]Handle{h}); err != nil {
		return err
	}
	head := e.head(group, topic)
	k := inflight.Key{Subscription: head.Subscription, Place: h.place()}
	entry, ok := e.state.Entry(k, h.Offset)
	if !ok || entry.PopTime != h.PopTime {
		// Only an applied command shows that this node still leads, and so that its state is the present one.
		if _, err := Await(ctx, func(done func([]bool, error)) { e.Ack(group, topic, nil, done) }); err != nil {
			return err
		}
		return ErrStale
	}
	entry.Flags |= inflight.Last
	err := e.expire(ctx, k, head.Now, []inflight.Entry{entry}, true)
	if errors.Is(err, inflight.ErrOutdated) {
		return ErrStale
	}
	return err
}

// expire moves the first entries that have the same destination, and waits until that is applied.
func (e *Engine) expire(ctx context.Context, k inflight.Key, now int64, entries []inflight.Entry, early bool) error {
	e.expiring.RLock()
	defer e.expiring.RUnlock()
	x := inflight.Expire{Head: inflight.Head{Subscription: k.Subscription, Now: now}, Place: k.Place, Early: early}
	const destination = inflight.Last | inflight.FollowsMode | inflight.Unseen
	flags := entries[0].Flags & destination
	to, counter := e.RetryTopic(k.Subscription), &e.retried
	if flags&inflight.Last != 0 {
		to, counter = record.DLQPrefix+k.Group, &e.deadLetters
	} else if flags&inflight.FollowsMode != 0 && e.pullsRetries(k.Subscription) {
		to = record.RetryPrefix + k.Group
	}
	r := e.reader(k)
	var fates [inflight.Kept + 1]uint64
	for _, entry := range entries {
		if entry.Flags&destination != flags {
			continue
		}
		fate, err := e.appendCopy(&x, &r, entry, to)
		if err != nil && len(x.Exits) == 0 {
			return err
		}
		if err != nil {
			break
		}
		x.Exits = append(x.Exits, inflight.Exit{Offset: entry.Offset, PopTime: entry.PopTime, Fate: fate})
		if fates[fate]++; len(x.Records) >= expireBytes {
			break
		}
	}
	if early && fates[inflight.Kept] > 0 {
		return ErrNoCopy
	}
	propose := e.cfg.Propose
	if fates[inflight.Copied] > 0 {
		if err := e.cfg.EnsureTopic(to); err != nil {
			return err
		}
		propose = e.cfg.ProposeRecords
	}
	if err := command.Await(ctx, propose, x.Encode); err != nil {
		return err
	}
	if len(x.Records) > 0 && flags&inflight.Unseen == 0 {
		if counter.Add(fates[inflight.Copied]); e.cfg.Copied != nil {
			e.cfg.Copied(k.Subscription, to, int(fates[inflight.Copied]), len(x.Records))
		}
	}
	if n := fates[inflight.Lost]; n > 0 {
		e.lost.Add(n)
		e.cfg.Logger.Warn("unacknowledged messages are no longer in the log and cannot be delivered again",
			"group", k.Group, "topic", k.Stored(), "queue", k.QueueID, "messages", n)
	}
	e.wakeFor(k.Subscription, false) // a chain may be free now
	return nil
}

// HandOver follows a change of the mode to pulling. It takes what waits in the subscription's retry topic with a
// deadline that has passed, so that any leader moves it to the retry topic that pullers read. It may be repeated.
func (e *Engine) HandOver(ctx context.Context, name inflight.Subscription) error {
	k := inflight.Key{Subscription: name, Place: inflight.Place{Retry: true}}
	e.expiring.Lock()
	end := e.reader(k).end
	e.expiring.Unlock()
	req := Request{Group: name.Group, Topic: name.Topic, Max: expireMessages, MaxBytes: anyBytes, Wait: tick}
	req.FollowsMode, req.handsOver = true, true
	for e.pullsRetries(name) {
		if next, _ := e.state.Next(k); next == inflight.NoOffset || next >= end {
			break
		}
		b, err := e.await(ctx, &req, func(s *subscription, w *waiter) (*Batch, bool, error) { return e.try(ctx, s, w) })
		if err != nil {
			return err
		}
		b.Release()
	}
	return nil
}

// pullsRetries reports whether a subscription was told to pull, and its group takes messages for a retry.
func (e *Engine) pullsRetries(s inflight.Subscription) bool {
	mode, set := e.state.Mode(s)
	g, known := e.cfg.Tables.Group(s.Group)
	return set && !mode.Pop && (!known || g.RetryQueueNums > 0)
}

// RetryTopic is where a subscription's messages are delivered again, or empty if that name is too long or is the retry
// topic of another group. Messages that can go nowhere stay in their queues.
func (e *Engine) RetryTopic(s inflight.Subscription) string {
	name := record.PopRetryTopic(s.Group, s.Topic)
	if _, taken := e.cfg.Tables.Group(name[len(record.RetryPrefix):]); taken || !record.ValidTopic(name) {
		return ""
	}
	return name
}

// appendCopy appends to the command the copy of a message for a topic, if there can be one.
func (e *Engine) appendCopy(x *inflight.Expire, r *reader, entry inflight.Entry, to string) (inflight.Fate, error) {
	if entry.Offset < r.first {
		return inflight.Lost, nil
	}
	if !record.ValidTopic(to) {
		return inflight.Kept, nil
	}
	var views Batch
	defer views.Release()
	got := r.get(&views, store.GetRequest{Offset: entry.Offset})
	if got.Count == 0 {
		return 0, fmt.Errorf("message %d cannot be read now (%v)", entry.Offset, got.Status)
	}
	var m record.Message
	if _, err := record.Decode(got.Buffers[0], &m); err != nil {
		return 0, fmt.Errorf("message %d is damaged on this node: %w", entry.Offset, err)
	}
	if m.QueueOffset != entry.Offset {
		return inflight.Lost, nil
	}
	m.Properties = copyProperties(&m, x.Topic, entry)
	if to == record.RetryPrefix+x.Group { // a group that pops may share this topic
		m.Properties = record.AppendPropertiesWithout(nil, m.Properties, record.PropertyFirstPopTime)
	} else if to == record.PopRetryTopic(x.Group, x.Topic) && !isPopRetry(m.Properties, to) {
		return inflight.Kept, nil // no receive would accept the copy
	}
	if entry.Flags&inflight.Unseen == 0 {
		m.ReconsumeTimes = attemptOf(got.Buffers[0], entry.Count-1)
	}
	m.Topic, m.QueueID, m.StoreHost, m.PreparedTransactionOffset = []byte(to), 0, e.cfg.StoreHost, 0
	if len(m.Properties) > record.MaxPropertiesLen || int64(m.Size()+record.BlankMinSize) > r.store.SegmentSize() {
		return inflight.Kept, nil
	}
	x.Records = record.Append(x.Records, &m)
	return inflight.Copied, nil
}

// copyProperties returns the properties of a message's copy. They say where it came from.
func copyProperties(m *record.Message, topic string, entry inflight.Entry) []byte {
	props := record.AppendPropertiesWithout(nil, m.Properties, record.PropertyRetryTopic, record.PropertyDLQOriginTopic,
		record.PropertyDLQOriginMessageID, record.PropertyFirstTopic)
	props = record.AppendProperty(props, record.PropertyRetryTopic, topic)
	if first := firstTopic(m.Properties); strings.HasPrefix(topic, record.DLQPrefix) && len(first) > 0 {
		props = record.AppendProperty(props, record.PropertyFirstTopic, first) // without room for it there is no copy
	}
	add := func(name string, value []byte) {
		_, has := record.Property(props, name)
		if !has && len(props)+len(name)+len(value)+2 <= record.MaxPropertiesLen {
			props = record.AppendProperty(props, name, value)
		}
	}
	add(record.PropertyOriginMessageID, record.AppendMessageID(nil, m.StoreHost, m.PhyOffset))
	add(record.PropertyFirstPopTime, strconv.AppendInt(nil, entry.PopTime, 10))
	if entry.Flags&inflight.Last != 0 {
		id, ok := record.Property(props, record.PropertyUniqKey)
		if !ok {
			id, _ = record.Property(props, record.PropertyOriginMessageID)
		}
		add(record.PropertyDLQOriginTopic, []byte(topic))
		add(record.PropertyDLQOriginMessageID, id)
	}
	return props
}

// firstTopic returns the topic that a dead letter, or a copy of one, was sent to at first.
func firstTopic(props []byte) []byte {
	first, _ := record.Property(props, record.PropertyRetryTopic)
	if kept, ok := record.Property(props, record.PropertyFirstTopic); ok &&
		bytes.HasPrefix(first, []byte(record.DLQPrefix)) {
		return kept
	}
	return first
}
