package messaging

import (
	"context"

	"raftmq/commitlog/record"
	"raftmq/fsm/queues"
)

// TopicLag counts the messages of a topic that a consumer group has not consumed, and its retries that are due. It
// depends only on replicated state, so it is the same on each leader, whichever consumers are online. All messages of a
// queue count while the consumer group has no offset in that queue.
func (s *Service) TopicLag(filled queues.Filled, group, topic string) (lag int64) {
	names := []string{topic}
	if !record.OfGroup(topic) {
		names = append(names, record.RetryPrefix+group, record.PopRetryTopic(group, topic))
	}
	for _, name := range names {
		t, exists := s.tables.Topic(name)
		if !exists {
			continue
		}
		for _, id := range filled(name, t.ReadQueueNums) {
			committed, _ := s.tables.ConsumerOffset(group, name, id)
			lag += s.Backlog(group, name, id, committed, false).Lag
		}
	}
	return lag
}

// CurrentTopicLag is TopicLag, but fails if another node may have led meanwhile (Lease-Before-Answer). It also
// knows the lag of a bound consumer group.
func (s *Service) CurrentTopicLag(ctx context.Context, group, topic string) (int64, error) {
	lag, err := s.lagOfAnyGroup(group, topic)
	if err != nil || s.raft.Certain() {
		return lag, err
	}
	return lag, s.typed(s.raft.Confirm(ctx))
}

func (s *Service) lagOfAnyGroup(group, topic string) (int64, error) {
	if !s.tables.IsBoundTo(group, topic) {
		return s.TopicLag(queues.FilledOf(s.store, s.tables), group, topic), nil
	}
	b, err := s.LiteBacklog(group, topic)
	return b.Messages(), err
}
