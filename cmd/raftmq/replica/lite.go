package replica

import (
	"context"
	"math"
	"time"

	"raftmq/transport/api"
)

// askRunsEvery is shorter than a step of a rolling restart.
const askRunsEvery = 250 * time.Millisecond

// leaveRebuildingIndex is a leader's loop. It transfers leadership when this node cannot serve lite topics and another
// voter can.
func (r *Replica) leaveRebuildingIndex(ctx context.Context) {
	isUnready := func() bool { return r.messaging.Lite.Stats().IsUnready() }
	whileUnfit(ctx, isUnready, func() {
		isReady := func(s *api.NodeStatus) bool { return !s.LiteIndexUnready && !s.Stopping && s.Drain == nil }
		r.transferTo(ctx, isReady, "transferring leadership to a node whose index of lite topics is ready")
	})
}

// republishLiteSets is a leader's loop. It repeats the subscriptions to lite topics for a voter that has restarted or
// installed a snapshot. A new leader cannot know who has done so, and repeats them once. The auditor sees the same
// runs, but it may be turned off, or busy with a comparison.
func (r *Replica) republishLiteSets(ctx context.Context) {
	served := map[string]string{} // by node, its fsm.Progress.Run at the last repetition
	await(ctx, askRunsEvery, func() bool {
		if r.tables.LiteSets.Count() == 0 {
			return false
		}
		for _, id := range r.peers.Voters() {
			run := r.runOfFollower(ctx, id)
			if run == "" || run == served[id] {
				continue
			}
			accepted := r.messaging.Lite.Republish()
			if accepted {
				served[id] = run
			}
		}
		return false
	})
}

// runOfFollower returns "" for this node, and for a node that does not respond or has not caught up.
func (r *Replica) runOfFollower(ctx context.Context, nodeID string) string {
	if nodeID == r.cfg.NodeID {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	progress, _ := group{r}.Progress(ctx, nodeID, math.MaxInt64)
	return progress.Run
}
