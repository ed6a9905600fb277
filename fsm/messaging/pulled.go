package messaging

import (
	"maps"
	"sync"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/queues"
	"raftmq/fsm/resets"
)

// pulledOffsets has for each queue of a group the offset up to which this node has seen its consumer pull. What lies
// between the committed offset and that one is in flight. Each pull names its offset, so a new leader knows them again
// after the consumers' next pulls.
type pulledOffsets struct {
	mu     sync.RWMutex
	queues map[pullerKey]*lastPull
}

type pullerKey struct {
	offsetKey
	broadcaster uint64 // as in Query
}

type lastPull struct {
	mu sync.Mutex
	pullEnd
}

// pullEnd has the offset and the time at which a pull has ended, and fields of its Query.
type pullEnd struct {
	offset   int64
	at       time.Time
	filter   Filter
	gone     <-chan struct{}
	resetID  int64
	position resets.Position
}

func (l *lastPull) get() pullEnd {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.pullEnd
}

func (e pullEnd) isGone() bool {
	select {
	case <-e.gone:
		return true
	default:
		return false
	}
}

// note allocates nothing for a queue that it knows.
func (p *pulledOffsets) note(q *Query, offset int64, at time.Time) {
	p.mu.RLock()
	last := p.queues[pullerKey{offsetKey{string(q.Group), string(q.Topic), q.QueueID}, q.Broadcaster}]
	p.mu.RUnlock()
	if last == nil {
		last = new(lastPull)
		p.mu.Lock()
		p.queues[pullerKey{offsetKey{string(q.Group), string(q.Topic), q.QueueID}, q.Broadcaster}] = last
		p.mu.Unlock()
	}
	last.mu.Lock()
	last.pullEnd = pullEnd{offset, at, q.Filter, q.Gone, q.resetID, q.Position}
	last.mu.Unlock()
}

// last returns where the last pull has ended, and its filter. Both are zero if this node has seen no pull.
func (p *pulledOffsets) last(k pullerKey) (int64, Filter) {
	end, _ := p.find(k)
	return end.offset, end.filter
}

func (p *pulledOffsets) find(k pullerKey) (pullEnd, bool) {
	p.mu.RLock()
	last := p.queues[k]
	p.mu.RUnlock()
	if last == nil {
		return pullEnd{}, false
	}
	return last.get(), true
}

// unannounced returns a queue's last pull, if its consumer had sent no heartbeat and its connection is still open.
func (p *pulledOffsets) unannounced(o command.ConsumerOffset) (pullEnd, bool) {
	end, _ := p.find(pullerKey{offsetKey{o.Group, o.Topic, o.QueueID}, 0})
	return end, end.position.Unannounced && !end.isGone()
}

// Backlog returns the backlog of a group in a queue. committed is 0 without a commit. With online, the messages that
// its consumers have pulled and not committed are in flight too.
func (s *Service) Backlog(group, topic string, queueID int32, committed int64, online bool) queues.Backlog {
	span := s.Span(topic, queueID)
	all := span.Backlog(s.tables.Pop, group, topic, queueID, committed)
	b := s.Retries.withoutForeign(all, span, offsetKey{group, topic, queueID})
	if all.Unfinished || b.Lag == 0 || !online {
		return b
	}
	if to, _ := s.pulled.last(pullerKey{offsetKey{group, topic, queueID}, 0}); to > 0 {
		b.InFlight = min(max(to-b.Oldest-s.Retries.Foreign(group, topic, queueID, b.Oldest, to).Count(), 0), b.Lag)
	}
	return b
}

// forgetPulled drops the offsets of groups and topics that were deleted, and of broadcasting consumers that have left.
func (s *Service) forgetPulled() {
	s.pulled.mu.Lock()
	defer s.pulled.mu.Unlock()
	maps.DeleteFunc(s.pulled.queues, func(k pullerKey, last *lastPull) bool {
		if k.broadcaster != 0 && last.get().isGone() {
			return true
		}
		_, group := s.tables.Group(k.group)
		_, topic := s.tables.Topic(k.topic)
		return !group || !topic
	})
}
