package inflight

import (
	"slices"

	"raftmq/fsm/command"
)

// A stream of a lite topic is a queue in which all messages stay, in one chain.

// StreamChain is that chain.
const StreamChain = 1

// Streams has the consumer groups' recent offsets in streams. The older offsets are only in the log.
type Streams interface {
	StreamOffset(of Subscription, stream int64) (offset int64, isRecent bool)
	SetStreamOffset(of Subscription, stream, offset int64)
	// Horizon is the position up to which an index must have read the log to know all other offsets.
	Horizon() int64
}

// StreamKey returns the key of a stream.
func StreamKey(of Subscription, stream int64) Key { return Key{of, Place{Stream: stream}} }

// isAsExpected reports whether a take was built on a queue's present next offset.
func (s *State) isAsExpected(k Key, in *Taken) bool {
	next := s.next(k)
	if k.Stream != 0 && next == NoOffset {
		return in.Indexed >= s.streams.Horizon()
	}
	return next == in.Expected
}

// streamLists finds the queues that are streams. It follows from the queues, and is not replicated.
type streamLists struct {
	attempts  map[Key]uint64 // of each stream's first entry
	byAttempt map[uint64][]Key
}

func (l *streamLists) update(k Key, entries []Entry) {
	was, listed := l.attempts[k]
	if k.Stream == 0 || listed && len(entries) > 0 && entries[0].Attempt == was {
		return
	}
	delete(l.attempts, k)
	if was != 0 {
		l.byAttempt[was] = slices.DeleteFunc(l.byAttempt[was], func(other Key) bool { return other == k })
		if len(l.byAttempt[was]) == 0 {
			delete(l.byAttempt, was)
		}
	}
	if len(entries) == 0 {
		return
	}
	if l.attempts == nil {
		*l = streamLists{map[Key]uint64{}, map[uint64][]Key{}}
	}
	attempt := entries[0].Attempt
	l.attempts[k] = attempt
	if attempt != 0 {
		l.byAttempt[attempt] = append(l.byAttempt[attempt], k)
	}
}

func (s *State) resetStreams(c command.LiteReset) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for stream, offset := range c.Offsets { // in any order, since each concerns only its own queue
		if stream > 0 && offset >= 0 {
			s.restart(StreamKey(Subscription{c.Topic, c.Group}, stream), offset)
		}
	}
	return nil
}

func (s *State) forgetStreams(c command.LiteForget) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, stream := range c.Streams {
		k := StreamKey(Subscription{c.Topic, c.Group}, stream)
		if q := s.queues[k]; stream > 0 && q != nil && !q.isBlocked(0, c.Millis) {
			s.restart(k, q.entries[0].Offset)
		}
	}
	return nil
}

// restart drops the entries of a stream, which then continues at an offset.
func (s *State) restart(k Key, offset int64) {
	q := s.edit(k)
	q.entries, q.staying, q.next = nil, 0, offset
	s.settle(k, q)
}

func (q *queue) isBlocked(first, now int64) bool {
	return slices.ContainsFunc(q.entries, func(e Entry) bool { return e.Offset >= first && e.blocks(now, 0) })
}

// DropStreams is Drop for streams alone.
func (s *State) DropStreams(match func(topic, group string) bool) {
	s.drop(func(k Key) bool { return k.Stream != 0 && match(k.Topic, k.Group) })
}

// IsBlocked reports whether a stream that begins at an offset can give nothing to a new receive.
func (s *State) IsBlocked(k Key, first, now int64) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	q := s.queues[k]
	return q != nil && q.isBlocked(first, now)
}

// StreamCount returns the number of streams that have entries.
func (s *State) StreamCount() int {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return len(s.lists.attempts)
}

// StreamKeys lists the streams that have entries, in any order.
func (s *State) StreamKeys() []Key {
	s.mu.RLock()
	defer s.mu.RUnlock()
	keys := make([]Key, 0, len(s.lists.attempts))
	for k := range s.lists.attempts {
		keys = append(keys, k)
	}
	return keys
}

// StreamsOfAttempt lists the streams whose last delivery went to a receive with an attempt.
func (s *State) StreamsOfAttempt(of Subscription, attempt uint64) (streams []int64) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, k := range s.lists.byAttempt[attempt] {
		if k.Subscription == of {
			streams = append(streams, k.Stream)
		}
	}
	return streams
}

// Head returns the first entry of a queue.
func (s *State) Head(k Key) (Entry, bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if q := s.queues[k]; q != nil {
		return q.entries[0], true
	}
	return Entry{}, false
}
