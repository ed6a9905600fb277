package inflight

import "raftmq/fsm/command"

// FinishBelow finishes the entries of all groups below the offset at which their queue begins now.
func (s *State) FinishBelow(first func(topic string, queueID int32) int64) {
	var c command.OffsetsSkip
	s.mu.RLock()
	for k, q := range s.queues {
		if to := first(k.Topic, k.QueueID); !k.Retry && k.Stream == 0 && q.entries[0].Offset < to {
			o := command.ConsumerOffset{Topic: k.Topic, Group: k.Group, QueueID: k.QueueID, Offset: to}
			c.Offsets = append(c.Offsets, o) // in any order, since each concerns only its own queue
		}
	}
	s.mu.RUnlock()
	_ = s.skip(c) // it refuses nothing
}
