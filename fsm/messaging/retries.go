package messaging

import (
	"bytes"
	"context"
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"raftmq/commitlog/record"
	"raftmq/commitlog/throttle"
	"raftmq/fsm/command"
	"raftmq/fsm/pop"
	"raftmq/fsm/pop/inflight"
)

// Consumers that pull read %RETRY%GROUP, and receives read %RETRY%GROUP_TOPIC. Retries follow the consumers: the leader
// moves them out of a retry topic that the group does not read, into one that it does.

const (
	// stillReads is for how long after its last request a group counts as reading a topic. It is longer than a pull
	// waits, and than the time between two commits.
	stillReads = 30 * time.Second
	// moveEvery is how often the leader looks for retries to move.
	moveEvery = time.Second
	// movesInARow bounds the entries for one queue before other groups have their turn.
	movesInARow = 16
)

// readers knows when groups have last pulled from topics or committed there, and when they have last received.
type readers struct {
	mu   sync.RWMutex
	seen map[inflight.Subscription]*lastSeen
}

// lastSeen has times in Unix milliseconds.
type lastSeen struct{ pull, receive atomic.Int64 }

// notePull allocates nothing for a group and topic that it knows.
func (r *readers) notePull(group, topic []byte, now time.Time) {
	r.mu.RLock()
	seen := r.seen[inflight.Subscription{Group: string(group), Topic: string(topic)}]
	r.mu.RUnlock()
	if seen == nil {
		seen = r.of(string(group), string(topic))
	}
	seen.pull.Store(now.UnixMilli())
}

func (r *readers) noteReceive(group, topic string, now time.Time) {
	r.mu.RLock()
	seen := r.seen[inflight.Subscription{Group: group, Topic: topic}]
	r.mu.RUnlock()
	if seen == nil {
		seen = r.of(group, topic)
	}
	seen.receive.Store(now.UnixMilli())
}

func (r *readers) of(group, topic string) *lastSeen {
	r.mu.Lock()
	defer r.mu.Unlock()
	name := inflight.Subscription{Group: group, Topic: topic}
	if r.seen[name] == nil {
		r.seen[name] = &lastSeen{}
	}
	return r.seen[name]
}

// forget drops the groups that do not read a topic any more.
func (r *readers) forget(now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.seen, func(_ inflight.Subscription, s *lastSeen) bool {
		return !recent(&s.pull, now) && !recent(&s.receive, now)
	})
}

// recent is false for a time far ahead too, which a clock leaves that was set back.
func recent(millis *atomic.Int64, now time.Time) bool {
	return now.Sub(time.UnixMilli(millis.Load())).Abs() < stillReads
}

// stranded returns the groups whose own retry topic has no reader although they receive, and the subscriptions whose
// retry topic of POP has none although they pull.
func (r *readers) stranded(now time.Time) (receiving map[string]bool, pulling []inflight.Subscription) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	pulls := func(group, topic string) bool {
		seen := r.seen[inflight.Subscription{Group: group, Topic: topic}]
		return seen != nil && recent(&seen.pull, now)
	}
	receiving = map[string]bool{}
	for name, seen := range r.seen {
		if strings.HasPrefix(name.Topic, record.RetryPrefix) {
			continue
		}
		switch receives, pullsRetries := recent(&seen.receive, now), pulls(name.Group, record.RetryPrefix+name.Group); {
		case receives && !pullsRetries:
			receiving[name.Group] = true
		case !receives && pullsRetries && recent(&seen.pull, now) &&
			!pulls(name.Group, record.PopRetryTopic(name.Group, name.Topic)): // Java 5.x does after it has popped
			pulling = append(pulling, name)
		}
	}
	return receiving, pulling
}

// moveRetries runs until ctx ends with the leadership.
func (p *Pop) moveRetries(ctx context.Context) {
	var warnings throttle.Throttle
	drain := func(group string, move func() (more bool, err error)) {
		var err error
		for i, more := 0, true; more && i < movesInARow; i++ {
			more, err = move()
		}
		if err == nil || ctx.Err() != nil {
			return
		}
		if ok, suppressed := warnings.Allow(p.s.Now()); ok {
			p.s.Logger.Warn("could not move retries to the retry topic that their group reads, retrying",
				"group", group, "error", err, "suppressed", suppressed)
		}
	}
	for {
		select {
		case <-time.After(moveEvery):
		case <-ctx.Done():
			return
		}
		if p.s.tables.Level() < command.LevelPop {
			continue
		}
		receiving, pulling := p.s.readers.stranded(p.s.Now())
		for group := range receiving {
			t, _ := p.s.tables.Topic(record.RetryPrefix + group)
			for id := range t.ReadQueueNums {
				drain(group, func() (bool, error) { return p.engine.MoveToReceivers(ctx, group, id) })
			}
		}
		for _, name := range pulling {
			if _, ok := p.s.tables.Topic(record.RetryPrefix + name.Group); ok {
				drain(name.Group, func() (bool, error) { return p.engine.MoveToPullers(ctx, name) })
			}
		}
	}
}

// ownRetries adds to the filter of a read of a retry topic that it skips the retries of other groups. It does so before
// the reader's own filter sees them.
func ownRetries(q *Query) func(properties []byte) bool {
	match := q.Filter.Properties
	if name, retry := bytes.CutPrefix(q.Topic, []byte(record.RetryPrefix)); !retry || bytes.IndexByte(name, '_') < 0 {
		return match
	}
	own := ownedBy(string(q.Group), string(q.Topic))
	if own == nil {
		own = q.Owns
	}
	if own == nil {
		return match
	}
	return func(props []byte) bool { return own(props) && (match == nil || match(props)) }
}

// ownedBy returns what tells a group's retries from those of others, or nil unless the topic is a retry topic of that
// group.
func ownedBy(group, stored string) func(properties []byte) bool {
	if topic, ofPop := record.PopOrigin(group, stored); ofPop {
		return func(props []byte) bool { return pop.IsRetryOf(topic, stored, props) }
	}
	if stored == record.RetryPrefix+group {
		return func(props []byte) bool { return !pop.IsRetryOfAnother(props, stored) }
	}
	return nil
}
