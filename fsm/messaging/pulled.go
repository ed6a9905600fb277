package messaging

import (
	"maps"
	"sync"

	"raftmq/fsm/queues"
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
	gone <-chan struct{} // as in Query, for a broadcasting consumer

	mu     sync.Mutex
	offset int64
	filter Filter
}

// note allocates nothing for a queue that it knows.
func (p *pulledOffsets) note(q *Query, offset int64) {
	p.mu.RLock()
	last := p.queues[pullerKey{offsetKey{string(q.Group), string(q.Topic), q.QueueID}, q.Broadcaster}]
	p.mu.RUnlock()
	if last == nil {
		last = new(lastPull)
		if q.Broadcaster != 0 {
			last.gone = q.Gone
		}
		p.mu.Lock()
		p.queues[pullerKey{offsetKey{string(q.Group), string(q.Topic), q.QueueID}, q.Broadcaster}] = last
		p.mu.Unlock()
	}
	last.mu.Lock()
	last.offset, last.filter = offset, q.Filter
	last.mu.Unlock()
}

// last returns where the last pull has ended, and its filter. Both are zero if this node has seen no pull.
func (p *pulledOffsets) last(k pullerKey) (int64, Filter) {
	p.mu.RLock()
	last := p.queues[k]
	p.mu.RUnlock()
	if last == nil {
		return 0, Filter{}
	}
	last.mu.Lock()
	defer last.mu.Unlock()
	return last.offset, last.filter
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
		select {
		case <-last.gone:
			return true
		default:
		}
		_, group := s.tables.Group(k.group)
		_, topic := s.tables.Topic(k.topic)
		return !group || !topic
	})
}
