package replica

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"raftmq/cmd/raftmq/config"
	"raftmq/fsm/clusterid"
	"raftmq/fsm/command"
	"raftmq/fsm/datadir"
	"raftmq/fsm/raftnode"
	"raftmq/membership"

	"github.com/hashicorp/go-hclog"
)

const checkClocksEvery = time.Second

// OpenGossip announces the node of a data folder. hasData says that the folder has Raft's state.
func OpenGossip(
	cfg *config.Node, id datadir.Identity, hasData bool, logger hclog.Logger,
) (*membership.Membership, error) {
	raftAddr := cfg.RaftAdvertise
	if cfg.NeverVote && id.Level < command.LevelNeverVote {
		raftAddr = "" // until watchVote announces it
	}
	members, err := cfg.Keys.OpenGossip(membership.Config{
		BindAddr:      cfg.GossipAddress,
		AdvertiseAddr: cfg.GossipAdvertise,
		Logger:        logger,
		Now:           cfg.Now,
		Tags: membership.Tags{
			NodeID:          cfg.NodeID,
			ClusterName:     cfg.ClusterName,
			ClusterID:       id.BrokerGroupID,
			BrokerGroup:     cfg.BrokerName,
			HomeGroup:       cfg.FurtherTo(),
			HomeID:          id.HomeID,
			ClientAddr:      cfg.ClientAdvertise,
			RaftAddr:        raftAddr,
			HTTPAddr:        cfg.HTTPAdvertise,
			Version:         config.Build(),
			ExternalAddr:    cfg.External().Address,
			Incarnation:     id.Incarnation,
			BootstrapExpect: cfg.BootstrapExpect,
			NeverVotes:      cfg.NeverVote,
			HasData:         hasData,
			FetchesLog:      true, // Leaders of earlier releases send no snapshot to a node without it.
			Level:           int(command.Newest),
			ClusterLevel:    int(id.Level),
		},
	})
	if err != nil {
		return nil, fmt.Errorf("--gossip-address %s: %w", cfg.GossipAddress, err)
	}
	return members, nil
}

// join contacts the nodes of --join, unless that list may be production's (Copy-Harms-Nothing). Whenever a node of
// production had an empty data folder, it could join the copy. A copy of one node needs no list, because new nodes
// contact it.
func (r *Replica) join() {
	if !r.isLoneCopy() {
		r.members.KeepJoining(r.cfg.Join)
		return
	}
	r.run(func(ctx context.Context) {
		select {
		case <-ctx.Done():
			return
		case <-r.caughtUp: // Only now do the tables show all broker groups.
		}
		if r.tables.Directory().Several() {
			r.members.KeepJoining(r.cfg.Join)
			return
		}
		r.logger.Info("this node ignores --join, because it is the only member of a cluster that was restored "+
			"without --replace; new nodes must name this node in their own list", "join", r.cfg.Join)
	})
}

// isLoneCopy reports whether this node is the only member of a home group that was restored without --replace. After a
// recovery, it must find the former members, so that they end (Newer-Generation-Wins).
func (r *Replica) isLoneCopy() bool {
	return len(r.tables.OriginalAddresses()) > 0 && len(r.peers.Members()) == 1 && r.cfg.FurtherTo() == "" &&
		!clusterid.IsSuccessor(r.folder.Identity().BrokerGroupID)
}

// announce changes what gossip says about this node, unless the replica is stopping.
func (r *Replica) announce(what string, change func(*membership.Tags)) {
	if r.ctx.Err() != nil {
		return
	}
	if err := r.members.UpdateTags(change); err != nil {
		r.logger.Warn("could not announce "+what+" by gossip", "error", err)
	}
}

// watchMembers reacts to changes in gossip. It ends a node that is too old for its group or whose cluster was replaced,
// and makes consumers look for other nodes when a follower has failed.
func (r *Replica) watchMembers() {
	lost := map[string]bool{} // Only the goroutine of OnChange uses it.
	r.members.OnChange(func() {
		r.checkGeneration()
		r.checkLevels()
		r.watchOtherLeaders()
		for _, m := range r.members.Members() {
			failed := m.State == membership.Failed
			if failed && !lost[m.NodeID] && m.BrokerGroup == r.cfg.BrokerName && m.NodeID != r.raft.State().LeaderID {
				r.broker.Failover.ReplicaLost()
			}
			lost[m.NodeID] = failed
		}
		signal(r.changed)
	})
	// Others may have joined since gossip was opened.
	r.checkGeneration()
	r.checkLevels()
}

func (r *Replica) checkLevels() {
	for _, m := range r.members.Members() {
		level := command.Level(m.ClusterLevel)
		if m.ClusterName == r.cfg.ClusterName && m.BrokerGroup == r.cfg.BrokerName && level > command.Newest {
			r.fail(fmt.Errorf("node %s says: %w", m.NodeID, command.TooNew(level)))
		}
	}
}

// bootstrap waits until the expected nodes have met. Exactly one of them then forms the cluster.
func (r *Replica) bootstrap(ctx context.Context) {
	if r.cfg.BootstrapExpect == 0 && len(r.cfg.Join) == 0 {
		r.logger.Warn("this node is " + r.operator.NoClusterText())
	}
	var last string
	joined, home := false, homeCheck{r: r}
	tick := time.NewTicker(250 * time.Millisecond)
	defer tick.Stop()
	for !r.KnowsLeader() && r.raft.Indexes().Last == 0 {
		self := r.members.Self().Tags
		if err := membership.CheckBrokerName(self, r.members.Members(), r.members.Refused()); err != nil {
			r.fail(fmt.Errorf("%w. Before you start this node with other names, empty --data-dir %s, which records "+
				"the present ones", err, r.cfg.DataDir))
			return
		}
		decision, reason := membership.Bootstrap(self, r.members.Members(), r.cfg.BootstrapExpect)
		if decision == membership.BootstrapHere && !joined {
			// The expected nodes may have found this one before it has asked all addresses of its join list, where
			// a cluster may be running. Addresses that do not answer are no reason to wait.
			_, _ = r.members.Join(r.cfg.Join)
			joined = true
			continue
		}
		if why := cmp.Or(home.waitsFor(ctx, decision), r.waitsForHost(ctx, decision)); why != "" {
			decision, reason = membership.Wait, why
		}
		if reason != last {
			r.logger.Info("bootstrap: "+decision.String(), "reason", reason)
			last = reason
		}
		if decision == membership.BootstrapHere {
			var servers []raftnode.Server
			for _, m := range membership.BootstrapSet(self, r.members.Members(), r.cfg.BootstrapExpect) {
				servers = append(servers, raftnode.Server{
					ID:          m.NodeID,
					Incarnation: m.Incarnation,
					RaftAddr:    m.RaftAddr,
					Voter:       true,
				})
			}
			// A leader may have found this node since the decision. Then there is nothing to form.
			if err := r.raft.Bootstrap(servers); err != nil && r.raft.Indexes().Last == 0 {
				r.fail(err)
			}
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-r.changed:
		case <-tick.C:
		}
	}
}
