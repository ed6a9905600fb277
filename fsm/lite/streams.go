package lite

import (
	"fmt"

	"raftmq/commitlog/liteindex"
	"raftmq/fsm/pop/inflight"
	"raftmq/fsm/queues"
)

// This file combines the index with the replicated state. In its results, a stream has the present offset of a consumer
// group, and a stream whose messages are all gone has the id 0.

func (s *Service) byID(of inflight.Subscription, id int64) (liteindex.Stream, error) {
	return s.current(of, func(group int64) liteindex.Stream { return s.index.Get(of.Topic, id, group) })
}

func (s *Service) byName(of inflight.Subscription, name string) (liteindex.Stream, error) {
	return s.current(of, func(group int64) liteindex.Stream { return s.index.Find(of.Topic, []byte(name), group) })
}

// current reads the index first and the horizon last, so it notices a row that was forgotten in between.
func (s *Service) current(of inflight.Subscription, find func(group int64) liteindex.Stream) (liteindex.Stream, error) {
	for {
		group := s.state.Number(of)
		stream := find(group)
		if offset, isRecent := s.state.StreamOffset(of, stream.ID); isRecent {
			stream.Offset = offset
		}
		if stream.Tail < s.floor(of.Topic) {
			stream = liteindex.Stream{Indexed: stream.Indexed}
		}
		if max(stream.Indexed, 0) >= s.state.Horizon() && group == s.state.Number(of) {
			return stream, nil
		}
		if !s.IsReady() {
			return stream, ErrNotReady
		}
	}
}

// each visits all streams of a parent topic until visit returns false. An offset is at least as new as the call.
func (s *Service) each(of inflight.Subscription, visit func(*liteindex.Stream) bool) error {
	offsets, floor := s.state.StreamOffsets(of), s.floor(of.Topic)
	if !s.IsReady() {
		return ErrNotReady
	}
	err := s.index.Each(of.Topic, s.state.Number(of), func(stream *liteindex.Stream) bool {
		if offset, isRecent := offsets[stream.ID]; isRecent {
			stream.Offset = offset
		}
		return stream.Tail < floor || visit(stream)
	})
	if err != nil || !s.IsReady() {
		return ErrNotReady
	}
	return nil
}

// lag counts a stream's messages from the consumer group's offset on. Until unfinished has read the stream after a
// trim, that may include up to 31 messages which are gone.
func lag(stream *liteindex.Stream) int64 { return max(stream.Next-max(stream.Offset, stream.First), 0) }

// unfinished locates the first messages that a consumer group has not finished, and makes the stream's lag exact.
func (s *Service) unfinished(topic string, stream *liteindex.Stream, limit int) ([]liteindex.Location, error) {
	from := max(stream.Offset, stream.First)
	messages, err := s.index.Locate(stream, from, s.floor(topic), limit)
	if len(messages) > 0 && messages[0].Offset > from {
		stream.First = messages[0].Offset
	}
	return messages, err
}

// isReady is the only rule for whether a receive would get messages from a stream.
func (s *Service) isReady(of inflight.Subscription, stream *liteindex.Stream) bool {
	return s.isReadyAt(of, stream, s.cfg.Now().UnixMilli())
}

// isReadyAt is isReady with the deadlines that have passed at a time in Unix milliseconds.
func (s *Service) isReadyAt(of inflight.Subscription, stream *liteindex.Stream, millis int64) bool {
	return lag(stream) > 0 && !s.entries.IsBlocked(inflight.StreamKey(of, stream.ID), stream.First, millis)
}

// taken returns a stream from which a consumer group has taken messages. A new leader's index may not have read these
// messages yet, so a stream is missing only if the index has read the whole log (Facts-Only).
func (s *Service) taken(k inflight.Key, offset int64) (liteindex.Stream, error) {
	t := s.term.Load()
	stream, err := s.byID(k.Subscription, k.Stream)
	if err == nil && offset >= stream.Next && (t == nil || stream.Indexed < t.logEnd) {
		err = ErrNotReady
	}
	return stream, err
}

// Locate implements pop.Streams.
func (s *Service) Locate(k inflight.Key, offset int64) (at liteindex.Location, _ error) {
	stream, err := s.taken(k, offset)
	var found []liteindex.Location
	if err == nil {
		found, err = s.index.Locate(&stream, max(offset, stream.First), s.floor(k.Topic), 1)
	}
	if err != nil {
		return at, fmt.Errorf("%w: %w", queues.ErrNotYet, err)
	}
	if len(found) == 0 || found[0].Offset != offset {
		return at, queues.ErrGone
	}
	return found[0], nil
}

// End implements pop.Streams.
func (s *Service) End(k inflight.Key) (offset int64, known bool) {
	stream, err := s.byID(k.Subscription, k.Stream)
	return stream.Next, err == nil
}

// Passed implements pop.Streams.
func (s *Service) Passed(k inflight.Key, offset int64) bool {
	stream, err := s.byID(k.Subscription, k.Stream)
	return err == nil && offset < stream.Offset
}

// Due implements pop.Streams.
func (s *Service) Due(passed []inflight.Overdue, until int64) {
	t := s.term.Load()
	if t == nil {
		return
	}
	for _, due := range passed {
		if due.Stream != 0 {
			t.Moved(due.Subscription, due.Stream)
		}
	}
	t.deadlinesUntil.Store(until)
}
