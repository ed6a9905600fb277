package operator

import (
	"cmp"
	"context"
	"slices"
	"time"

	"raftmq/fsm/raftnode"
	"raftmq/transport/survey"
)

// knownAfter is how long after its start a node is in the routes of all stock clients.
const knownAfter = survey.RoutesEvery + 5*time.Second

// anyUnknown reports whether clients may know a node with this uptime, but not yet one of the other voters. The node
// then waits before it drains, since an orchestrator may stop it as soon as the last one is ready again.
func anyUnknown(uptime time.Duration, others []voterStatus) bool {
	return uptime >= knownAfter && slices.ContainsFunc(others, func(v voterStatus) bool {
		return v.absence() == "" && v.UptimeSeconds < knownAfter.Seconds()
	})
}

// HandOver transfers leadership to the voter that clients will miss least, if this node leads.
func (o *Service) HandOver(ctx context.Context) error {
	raft := o.cfg.Raft
	if raft.State().Role != raftnode.Leader {
		return nil
	}
	able := slices.DeleteFunc(o.otherVoters(), func(id string) bool { return raft.CanTakeOver(id) != nil })
	if len(able) > 1 && raft.DiskProblem() == nil {
		surplus, _ := o.cfg.SizeFile.Surplus(o.cfg.Self.NodeID) // The reconciler logs the error.
		if to := chooseSuccessor(o.ask(ctx, able), surplus); to != "" && raft.TransferLeadershipTo(to) == nil {
			return nil
		}
	}
	return raft.TransferLeadership()
}

// chooseSuccessor returns the best next leader, or "" to leave the choice to Raft. A node that will stay comes first,
// then a node that can serve lite topics, then a node that clients know. Of those that they know it takes the node that
// was started last: a rolling restart is done with that node, so leadership need not move again.
func chooseSuccessor(voters []voterStatus, surplus func(nodeID string) bool) string {
	staying := slices.DeleteFunc(slices.Clone(voters), func(v voterStatus) bool {
		return v.absence() != "" || v.Stopping || surplus(v.id)
	})
	ready := slices.DeleteFunc(slices.Clone(staying), func(v voterStatus) bool { return v.LiteIndexUnready })
	if len(ready) > 0 {
		staying = ready
	}
	slices.SortFunc(staying, func(a, b voterStatus) int { return cmp.Compare(a.UptimeSeconds, b.UptimeSeconds) })
	if len(staying) == 0 {
		return ""
	}
	for _, v := range staying {
		if v.UptimeSeconds >= knownAfter.Seconds() {
			return v.id
		}
	}
	return staying[len(staying)-1].id
}
