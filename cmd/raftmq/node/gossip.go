package node

import (
	"fmt"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/raftnode"
	"raftmq/membership"
)

func (n *node) openGossip() (err error) {
	cfg := n.cfg
	n.members, err = cfg.secure.openGossip(membership.Config{
		BindAddr:      cfg.GossipAddress,
		AdvertiseAddr: cfg.GossipAdvertise,
		Logger:        n.logger,
		Now:           cfg.wallClock,
		Tags: membership.Tags{
			NodeID:          cfg.NodeID,
			ClusterName:     cfg.ClusterName,
			ClusterID:       n.id.ClusterID,
			Group:           cfg.BrokerName,
			ClientAddr:      cfg.ClientAdvertise,
			RaftAddr:        cfg.RaftAdvertise,
			HTTPAddr:        cfg.HTTPAdvertise,
			Version:         Version,
			Incarnation:     n.id.Incarnation,
			BootstrapExpect: cfg.BootstrapExpect,
			HasData:         n.raft.HasState(),
			FetchesLog:      true,
			Level:           int(command.Newest),
			ClusterLevel:    int(n.id.Level),
		},
	})
	if err != nil {
		return fmt.Errorf("--gossip-address %s: %w", cfg.GossipAddress, err)
	}
	lost := map[string]bool{} // members that have failed; used by OnChange's goroutine only
	n.members.OnChange(func() {
		n.checkLevels()
		n.noteLostReplicas(lost)
		signal(n.changed)
	})
	return nil
}

// noteLostReplicas has consumers look for other nodes when one that does not lead has failed.
func (n *node) noteLostReplicas(lost map[string]bool) {
	for _, m := range n.members.Members() {
		failed := m.State == membership.Failed
		if failed && !lost[m.NodeID] && m.Group == n.cfg.BrokerName && m.NodeID != n.raft.State().LeaderID {
			n.broker.ReplicaLost()
		}
		lost[m.NodeID] = failed
	}
}

// peerAddr is the Raft address of a member that is there, as gossip tells it.
func (n *node) peerAddr(nodeID string) string {
	if m, ok := n.members.Member(nodeID); ok && m.State == membership.Alive {
		return m.RaftAddr
	}
	return ""
}

// gossipAddr is a member's client address as gossip tells it.
func (n *node) gossipAddr(nodeID string) string {
	m, _ := n.members.Member(nodeID)
	return m.ClientAddr
}

// alive reports whether gossip has a member, or this node itself, for alive.
func (n *node) alive(nodeID string) bool {
	m, ok := n.members.Member(nodeID)
	return ok && m.State == membership.Alive
}

// bootstrap waits until the expected nodes have met, then exactly one of them forms the cluster.
func (n *node) bootstrap() {
	var last string
	joined := false
	tick := time.NewTicker(250 * time.Millisecond)
	defer tick.Stop()
	for n.raft.State().LeaderID == "" && n.raft.Indexes().Last == 0 {
		self := n.selfTags()
		if err := membership.CheckBrokerName(self, n.members.Members(), n.members.Refused()); err != nil {
			n.die(fmt.Errorf("%w. Before you start this node with other names, empty --data-dir %s, which records "+
				"the present ones", err, n.cfg.DataDir))
			return
		}
		decision, reason := membership.Bootstrap(self, n.members.Members(), n.cfg.BootstrapExpect)
		if decision == membership.BootstrapHere && !joined {
			// The expected nodes may have found this one before it has asked all addresses of its join list, where
			// a cluster may be running. Addresses that do not answer are no reason to wait.
			_, _ = n.members.Join(n.cfg.Join)
			joined = true
			continue
		}
		if reason != last {
			n.logger.Info("bootstrap: "+decision.String(), "reason", reason)
			last = reason
		}
		if decision == membership.BootstrapHere {
			var servers []raftnode.Server
			for _, m := range membership.BootstrapSet(self, n.members.Members(), n.cfg.BootstrapExpect) {
				servers = append(servers, raftnode.Server{
					ID:          m.NodeID,
					Incarnation: m.Incarnation,
					RaftAddr:    m.RaftAddr,
					Voter:       true,
				})
			}
			// A leader may have found this node between the decision and now: then there is nothing to form.
			if err := n.raft.Bootstrap(servers); err != nil && n.raft.Indexes().Last == 0 {
				n.die(err)
			}
			return
		}
		select {
		case <-n.ctx.Done():
			return
		case <-n.changed:
		case <-tick.C:
		}
	}
}

func (n *node) selfTags() membership.Tags {
	for _, m := range n.members.Members() {
		if m.NodeID == n.cfg.NodeID {
			return m.Tags
		}
	}
	return membership.Tags{
		NodeID:          n.cfg.NodeID,
		ClusterName:     n.cfg.ClusterName,
		Group:           n.cfg.BrokerName,
		BootstrapExpect: n.cfg.BootstrapExpect,
	}
}

// signal wakes the loop that waits for c; it is woken once for any number of signals.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
