package messaging

import (
	"context"
	"time"

	"raftmq/fsm/metadata"
	"raftmq/fsm/rollback"
)

// The wait of catchUp holds up a client's connection. Only an offset beyond the end of its queue causes that wait, and
// only in the first minutes after a start or while a rollback is on record.
const catchUpLimit, catchUpPause = time.Second, time.Millisecond

func (s *Service) newRollbackGuard() *rollback.Guard {
	return rollback.New(rollback.Config{
		Tables: s.tables,
		Log:    s.Source,
		Span: func(topic string, queueID int32) (first, end int64) {
			span := s.Span(topic, queueID)
			return span.First, span.End
		},
		AwaitCommits: s.awaitCommits,
		ResetMoves:   s.resetMoves,
		CatchUp:      s.catchUp,
		Commit:       s.Commit,
		Now:          s.Now,
		Logger:       s.Logger,
	})
}

// resetMoves implements rollback.Config.ResetMoves. A reset that a member has followed can go on ignoring commits.
func (s *Service) resetMoves(group, topic []byte, queueID int32) bool {
	q := metadata.GroupQueue{Group: string(group), Topic: string(topic), QueueID: queueID}
	return s.Resets.IgnoresCommit(group, topic, queueID) && !s.Resets.IsFollowed(q)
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

// awaitCommits implements rollback.Config.AwaitCommits.
func (s *Service) awaitCommits(ctx context.Context) error {
	pending := s.Offsets.gatherer.pendingQueues()
	results := make(chan error, len(pending))
	for _, q := range pending {
		if !s.Offsets.AfterCommits(q.group, q.topic, q.queueID, func(err error) { results <- err }) {
			results <- nil
		}
	}
	for range pending {
		select {
		case err := <-results:
			if err != nil {
				return err
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// pendingQueues returns the queues that have an offset which is gathered and not yet applied.
func (g *offsetGatherer) pendingQueues() (pending []offsetKey) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for key, o := range g.queues {
		if o.pending() {
			pending = append(pending, key)
		}
	}
	return pending
}
