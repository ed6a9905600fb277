package messaging

import (
	"context"

	"raftmq/commitlog/store"
	"raftmq/fsm/pop/inflight"
)

// Unread is a consumer group's lag in a queue, without the messages at its start that the consumer filters out. A lite
// pull consumer never commits an offset beyond its last message, so its lag alone may never reach 0.
func (s *Service) Unread(ctx context.Context, group, topic string, queueID int32) int64 {
	committed, _ := s.tables.ConsumerOffset(group, topic, queueID)
	b := s.Backlog(group, topic, queueID, committed, false)
	if b.Lag == 0 || b.Unfinished {
		return b.Lag
	}
	_, filter := s.pulled.last(pullerKey{offsetKey{group, topic, queueID}, 0})
	return s.lagAfterFiltered(ctx, topic, queueID, b.Oldest, filter)
}

// Unpulled is Unread for the broadcasting consumer on a connection. What it has pulled counts as read.
func (s *Service) Unpulled(ctx context.Context, group, topic string, queueID int32, conn uint64) int64 {
	offset, filter := s.pulled.last(pullerKey{offsetKey{group, topic, queueID}, conn})
	return s.lagAfterFiltered(ctx, topic, queueID, offset, filter)
}

// lagAfterFiltered counts the messages from the first match at or after an offset. When ctx ends, it stops looking and
// counts all the rest.
func (s *Service) lagAfterFiltered(ctx context.Context, topic string, queueID int32, offset int64, f Filter) int64 {
	span := s.Span(topic, queueID)
	req := store.GetRequest{Topic: []byte(topic), QueueID: queueID, Offset: span.Next(offset), MaxMsgs: 1}
	req.Match, req.MatchProperties = f.Tags, f.Properties
	filters := f.Tags != nil || f.Properties != nil
	for filters && req.Offset < span.End && ctx.Err() == nil {
		var res store.GetResult
		err := s.Queues.Get(&req, &res)
		status, next := res.Status, res.NextBeginOffset
		res.Release()
		if err != nil || status != store.NoMatchedMessage || next <= req.Offset {
			break
		}
		req.Offset = next
	}
	return span.Lag(req.Offset)
}

// StillReads reports whether a consumer group has lately pulled from a topic, received from it or committed there.
func (s *Service) StillReads(group, topic string) bool {
	s.readers.mu.RLock()
	defer s.readers.mu.RUnlock()
	seen, now := s.readers.seen[inflight.Subscription{Group: group, Topic: topic}], s.Now()
	return seen != nil && (recent(&seen.pull, now) || recent(&seen.receive, now))
}
