package messaging

import (
	"time"

	"raftmq/fsm/rollback"
)

// The wait of catchUp holds up a client's connection. Only an offset beyond the end of its queue causes that wait, and
// only in the first minutes after a start or while a rollback is on record.
const catchUpLimit, catchUpPause = time.Second, time.Millisecond

func (s *Service) newRollbackGuard() *rollback.Guard {
	return rollback.New(rollback.Config{
		Tables: s.tables,
		Log:    s.store,
		Span: func(topic string, queueID int32) (first, end int64) {
			span := s.Span(topic, queueID)
			return span.First, span.End
		},
		Current: func() bool { return s.raft.Certain() && s.committed() <= s.published() },
		CatchUp: s.catchUp,
		Commit:  s.Commit,
		Now:     s.Now,
		Logger:  s.Logger,
	})
}

// catchUp implements rollback.Config.CatchUp.
func (s *Service) catchUp() bool {
	if !s.raft.Certain() {
		return false
	}
	committed, deadline := s.committed(), time.Now().Add(catchUpLimit)
	for s.published() < committed {
		if time.Now().After(deadline) {
			return false
		}
		time.Sleep(catchUpPause)
	}
	return true
}
