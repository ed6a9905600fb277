package operator

import (
	"fmt"
	"slices"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/raftnode"
	"raftmq/membership"
	"raftmq/transport/metrics"
)

// levelTooLowText follows the name of a node with --never-vote that is not added.
var levelTooLowText = fmt.Sprintf("runs with --never-vote, which needs feature level %d, so it waits: upgrade all "+
	"nodes, and run raftmq cluster upgrade", command.LevelNeverVote)

// waitsForLevel reports whether this node has met its cluster, and withholds its Raft address from it.
func (o *Service) waitsForLevel() bool {
	return o.cfg.Members.Self().RaftAddr == "" && slices.ContainsFunc(o.cfg.Members.Members(),
		func(m membership.Member) bool { return m.ClusterID != "" && m.BrokerGroup == o.cfg.Self.BrokerGroup })
}

// neverVoterLags returns how far each member that never votes is behind, by node id. Only a leader knows any.
func (o *Service) neverVoterLags() map[string]time.Duration {
	if o.cfg.Raft.State().Role != raftnode.Leader {
		return nil
	}
	lags := map[string]time.Duration{}
	servers, _ := o.cfg.Raft.Servers() // There are none while the node shuts down.
	for _, s := range servers {
		if node, _ := o.cfg.Tables.Node(s.ID); node.NeverVotes && !s.Voter {
			lags[s.ID] = o.cfg.Raft.Lag(s)
		}
	}
	return lags
}

func (o *Service) neverVoteMetrics(gauge metrics.Report) {
	var worst time.Duration
	for _, lag := range o.neverVoterLags() {
		worst = max(worst, lag)
	}
	gauge("never_voter_lag_seconds", "on the leader, the age of the oldest committed entry that a member with "+
		"--never-vote lacks", worst.Seconds())
}
