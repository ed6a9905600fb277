package replica

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"raftmq/cmd/raftmq/config"
	"raftmq/fsm/command"
	"raftmq/fsm/datadir"
	"raftmq/fsm/metadata"
	"raftmq/fsm/raftnode"
	"raftmq/membership"
	"raftmq/transport/directory"
	"raftmq/transport/keys"

	"github.com/hashicorp/go-hclog"
)

const checkClocksEvery = time.Second

// OpenGossip announces the node of a data folder. hasData says that the folder has Raft's state. tables is nil if the
// data is damaged.
func OpenGossip(
	cfg *config.Node, id datadir.Identity, hasData bool, tables *metadata.Tables, logger hclog.Logger,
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
		Copy:          origin{tables: tables, hadData: hasData, keys: cfg.Keys},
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

// origin tells gossip from the tables whether this node belongs to a restored copy. A node whose data is damaged, or
// was set aside, has no tables, and must assume that it does (Copy-Harms-Nothing).
type origin struct {
	tables  *metadata.Tables // nil while the data is damaged
	hadData bool             // at the start
	keys    *keys.Keyring
}

// IsCopy implements membership.Copy.
func (o origin) IsCopy() bool {
	if o.tables == nil {
		return true
	}
	_, isFormed := o.tables.Settings()
	return !o.hadData && !isFormed || len(o.tables.OriginalAddresses()) > 0
}

// HasMember implements membership.Copy.
func (o origin) HasMember(node membership.Tags) bool {
	return o.tables != nil && slices.ContainsFunc(o.tables.Nodes(), func(member metadata.Node) bool {
		return member.ID == node.NodeID && member.RaftAddr == node.RaftAddr
	})
}

// ListedID implements membership.Copy.
func (o origin) ListedID(ctx context.Context, leader membership.Tags, brokerGroup string) (string, error) {
	return directory.ListedID(o.keys.With(ctx), leader.ClientAddr, leader.BrokerGroup, leader.ClusterID, brokerGroup)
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
