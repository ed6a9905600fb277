package pop

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/pop/inflight"
	"raftmq/fsm/queues"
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
	e.doubtfulUntil.Store(e.cfg.Now().UnixMilli())
	clock := steps{wall: e.cfg.Now().UnixMilli(), monotonic: time.Now()}
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { e.wakeForArrivals(ctx) })
	var warned time.Time
	for ctx.Err() == nil {
		now := e.cfg.Now().UnixMilli()
		if clock.steppedForward(now) {
			e.doubtfulUntil.Store(now)
		}
		moved, err := e.expireDue(ctx, now)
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

// steps notices when the wall clock is set. It has the last readings of both clocks.
type steps struct {
	wall      int64
	monotonic time.Time
}

// steppedForward takes a reading of the wall clock, and reports whether it has gained a second since the last reading.
func (s *steps) steppedForward(wall int64) bool {
	before := *s
	*s = steps{wall, time.Now()}
	return time.Duration(wall-before.wall)*time.Millisecond-s.monotonic.Sub(before.monotonic) > time.Second
}

// expireDue handles each queue in which a deadline has passed with one command, and reports whether any was applied.
func (e *Engine) expireDue(ctx context.Context, now int64) (moved bool, failure error) {
	var mu sync.Mutex
	var wg sync.WaitGroup
	slots := make(chan struct{}, expireParallel)
	passed := e.state.Due(now, expireMessages)
	if e.cfg.Streams != nil {
		e.cfg.Streams.Due(passed, now)
	}
	for _, due := range passed {
		if len(due.Leaving) == 0 {
			e.wakeFor(due.Subscription, nil)
			continue
		}
		e.excuseDoubtful(due.Leaving)
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			x := inflight.Expire{Head: inflight.Head{Subscription: due.Subscription, Now: now}, Place: due.Place}
			err := e.expire(ctx, x, due.Leaving)
			mu.Lock()
			defer mu.Unlock()
			moved = moved || err == nil
			if err != nil && !errors.Is(err, inflight.ErrOutdated) && !errors.Is(err, queues.ErrFetching) {
				failure = fmt.Errorf("group %s, queue %d of %s: %w", due.Group, due.QueueID, due.Stored(), err)
			}
		})
	}
	wg.Wait()
	return moved, failure
}

// excuseDoubtful keeps the last attempts that an earlier leader has begun from counting, unless their consumers have
// reported a failure. The answer may have been lost with that leader. The same holds for attempts whose time
// a step of the clock has cut short.
func (e *Engine) excuseDoubtful(entries []inflight.Entry) {
	for i := range entries {
		if x := &entries[i]; x.Dies() && x.PopTime <= e.doubtfulUntil.Load() &&
			e.cfg.Tables.Level() >= command.LevelAccounted {
			x.Flags |= inflight.Reported
		}
	}
}

// DeadLetter moves a message that a consumer holds to the group's dead letters.
func (e *Engine) DeadLetter(ctx context.Context, group, topic string, h Handle) error {
	if _, err := e.refsOf([]Handle{h}); err != nil {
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
	entry.Flags = inflight.Last
	err := e.expire(ctx, inflight.Expire{Head: head, Place: k.Place, Early: true}, []inflight.Entry{entry})
	if errors.Is(err, inflight.ErrOutdated) {
		return ErrStale
	}
	return err
}

// expire moves the first entries that have the same destination, and waits until that is applied.
func (e *Engine) expire(ctx context.Context, x inflight.Expire, entries []inflight.Entry) error {
	k := inflight.Key{Subscription: x.Subscription, Place: x.Place}
	dies, to, counter := entries[0].Dies(), e.RetryTopic(k.Subscription), &e.retried
	if dies {
		to, counter = record.DLQPrefix+k.Group, &e.deadLetters
	}
	r := e.reader(k)
	var fates [inflight.Kept + 1]uint64
	for _, entry := range entries {
		if entry.Dies() != dies {
			continue
		}
		fate, err := e.appendCopy(&x, &r, entry, to)
		if err != nil && len(x.Exits) == 0 {
			return err
		}
		if err != nil {
			break
		}
		x.Exits = append(x.Exits, inflight.Exit{
			Offset:     entry.Offset,
			PopTime:    entry.PopTime,
			Fate:       fate,
			Suspension: entry.Suspension(),
		})
		if fates[fate]++; len(x.Records) >= e.cfg.CommandBytes {
			break
		}
	}
	if (x.Early || x.Forced) && fates[inflight.Kept] > 0 {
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
	if len(x.Records) > 0 {
		if counter.Add(fates[inflight.Copied]); e.cfg.Copied != nil {
			e.cfg.Copied(k.Subscription, to, int(fates[inflight.Copied]), len(x.Records))
		}
	}
	e.countLost(k.Subscription, int(fates[inflight.Lost]))
	e.wakeFor(k.Subscription, nil) // a chain may be free now
	return nil
}

func (e *Engine) countLost(of inflight.Subscription, messages int) {
	if messages > 0 {
		e.lost.Add(uint64(messages))
		e.cfg.Logger.Warn("unacknowledged messages have expired or were deleted, and cannot be delivered again",
			"group", of.Group, "topic", of.Topic, "messages", messages)
	}
}

// appendCopy appends to the command the copy of a message for a topic, if there can be one.
func (e *Engine) appendCopy(x *inflight.Expire, r *reader, entry inflight.Entry, to string) (inflight.Fate, error) {
	if x.Stream == 0 && entry.Offset < r.First {
		return inflight.Lost, nil
	}
	if !record.ValidTopic(to) || entry.Flags&inflight.Stays != 0 && !entry.Dies() {
		return inflight.Kept, nil
	}
	var fate inflight.Fate
	k := inflight.Key{Subscription: x.Subscription, Place: x.Place}
	err := e.messageAt(k, entry.Offset, func(v record.View) (err error) {
		fate, err = e.appendCopyOf(x, v, entry, to)
		return err
	})
	if errors.Is(err, queues.ErrGone) {
		return inflight.Lost, nil
	}
	return fate, err
}

// appendCopyOf is appendCopy for a message that has been read.
func (e *Engine) appendCopyOf(
	x *inflight.Expire, v record.View, entry inflight.Entry, to string,
) (inflight.Fate, error) {
	var m record.Message
	if _, err := record.Decode(v, &m); err != nil {
		return 0, fmt.Errorf("message %d is damaged on this node: %w", entry.Offset, err)
	}
	m.Properties = e.cfg.Tables.WithAge(m.Properties, v, false)
	if entry.Flags&inflight.Unseen != 0 {
		entry.Count--
	}
	if !e.toCopy(&m, copying{x.Subscription, to, pastOf(v, x.Retry).with(entry.Past()), entry.PopTime}) {
		return inflight.Kept, nil
	}
	x.Records = record.Append(x.Records, &m)
	return inflight.Copied, nil
}
