package replica

import (
	"context"
	"time"

	"raftmq/transport/api"
)

// restartPatience is how long a forced deletion waits for a voter that had space and has stopped responding.
const restartPatience = 5 * time.Minute

// spareVoter remembers the voter whose free space holds the forced deletion back, so that its restart deletes nothing.
type spareVoter struct {
	id     string // empty if there is none
	seenAt time.Time
}

// isAwaited reports whether the deletion still waits, although no voter has reported space now. If the voter follows
// the leader, its space is used up. And a leader that refuses messages cannot wait.
func (v *spareVoter) isAwaited(now time.Time, follows, takesMessages bool) bool {
	if follows || now.Sub(v.seenAt) > restartPatience {
		v.id = ""
	}
	return v.id != "" && takesMessages
}

// newSpareVoter returns retention.Config.Spare, which only the retention loop calls.
func (r *Replica) newSpareVoter() func(context.Context) bool {
	var voter spareVoter
	return func(ctx context.Context) bool {
		rules, follows := r.diskRules(), false
		id := r.calls.findFollower(ctx, func(s *api.NodeStatus) bool {
			follows = follows || s.NodeID == voter.id
			// While a majority is full, the deletion waits only for a handover that can happen now.
			return rules.hasSpace(s) && (!rules.isMajorityFull || r.raft.CanTakeOver(s.NodeID) == nil)
		})
		if id != "" {
			if id != voter.id {
				r.logger.Info("the disk is too full, but no message is deleted while another voter has space",
					"node", id)
			}
			voter = spareVoter{id, time.Now()}
			return true
		}
		if !voter.isAwaited(time.Now(), follows, r.store.Flags().Writeable() && !rules.isMajorityFull) {
			return false
		}
		r.logger.Warn("the early deletion waits for the only voter with space, which does not respond",
			"node", voter.id)
		return true
	}
}
