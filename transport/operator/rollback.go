package operator

import (
	"context"
	"fmt"
	"time"

	"raftmq/fsm/metadata"
	"raftmq/fsm/rollback"
	"raftmq/transport/api"
)

// rollbackStatus fills in the rollback mark, and the consumers that have raised a suspicion or cannot commit.
func (o *Service) rollbackStatus(s *api.NodeStatus) {
	guard := o.cfg.Messaging.Rollback
	if position, marked := guard.Position(); marked && position != metadata.RollbackPending {
		s.Rollback = &api.RollbackMark{Position: position}
	}
	for _, suspicion := range guard.Suspicions() {
		problem := api.GroupProblem{Group: suspicion.Group, Problem: suspicionText(suspicion)}
		s.GroupProblems = append(s.GroupProblems, problem)
	}
	for _, held := range guard.HeldBack() {
		s.GroupProblems = append(s.GroupProblems, api.GroupProblem{Group: held.Group, Problem: heldBackText(held)})
	}
}

func heldBackText(h rollback.HeldBack) string {
	return fmt.Sprintf("its consumer at %s may still have messages that were lost in a restore or a recovery, so its "+
		"commits in queue %d of %s are refused until it has passed offset %d. To end this earlier, restart the "+
		"consumer's process: see docs/operations/restore.md#consumers-that-have-lost-messages",
		h.Host, h.QueueID, h.Topic, h.StalePull)
}

func suspicionText(s rollback.Suspicion) string {
	return fmt.Sprintf("its consumer at %s named offset %d in queue %d of %s, which ended at %d, and only that "+
		"consumer was held back, in that queue. If the data folders were put back to an earlier copy before the "+
		"start at %s, any consumer may skip messages: "+
		"see docs/operations/backup-conflicts.md#if-the-nodes-have-already-started. "+
		"Otherwise, dismiss this report with raftmq cluster end-rollback",
		s.Host, s.Offset, s.QueueID, s.Topic, s.End, s.Started.UTC().Format(time.RFC3339))
}

// endRollback serves api.EndRollback.
func (o *Service) endRollback(ctx context.Context, _ api.Empty) (api.RollbackEnded, error) {
	guard := o.cfg.Messaging.Rollback
	_, marked := guard.Position()
	ended := api.RollbackEnded{Marked: marked, Suspicions: len(guard.Suspicions())}
	return ended, guard.End(ctx)
}
