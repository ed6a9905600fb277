package membership

import (
	"cmp"
	"fmt"

	"raftmq/fsm/clusterid"
)

// Home returns the name of the home group of the node's cluster.
func (t Tags) Home() string { return cmp.Or(t.HomeGroup, t.BrokerGroup) }

// homeID returns the id of the cluster, which is the first id of its home group, or "" if the node does not know it.
func (t Tags) homeID() string {
	if t.HomeGroup != "" {
		return t.HomeID
	}
	return clusterid.First(t.ClusterID)
}

// checkHome returns why two nodes, of which at least one has a HomeGroup, are not of the same cluster.
func checkHome(m, own Member) error {
	switch theirs, ours := m.homeID(), own.homeID(); {
	case m.Home() != own.Home():
		return fmt.Errorf("%w: the home group of node %s at %s is %s, and that of this node is %s; correct "+
			"--home-group or the join list", ErrOtherCluster, m.NodeID, m.GossipAddr, m.Home(), own.Home())
	case theirs != "" && ours != "" && theirs != ours:
		return fmt.Errorf("%w: the home group of node %s at %s has the name %s too, but the id %s, and this node's "+
			"has %s; they were bootstrapped separately", ErrOtherCluster, m.NodeID, m.GossipAddr, m.Home(), theirs,
			ours)
	}
	return nil
}

// Leader returns the node of another broker group that was the last to announce that it leads, also if it has failed
// since. A higher generation of the group counts before a higher term.
func (m *Membership) Leader(brokerGroup string) (Tags, bool) {
	m.table.mu.Lock()
	defer m.table.mu.Unlock()
	m.table.reconsiderLeaderLocked(brokerGroup)
	leader, known := m.table.mu.leaders[brokerGroup]
	return leader, known
}

// reconsiderLeaderLocked looks for a living leader if no node with the noted leader's cluster id lives. Two recoveries
// of a broker group both have a leader. When the operator abandons one recovery, the leader of the other recovery has
// no new tags to announce. A recovery that only elects a leader keeps its clients.
func (t *table) reconsiderLeaderLocked(brokerGroup string) {
	last := t.mu.leaders[brokerGroup]
	for _, e := range t.mu.others {
		if e.BrokerGroup == brokerGroup && e.State == Alive && e.ClusterID == last.ClusterID {
			return
		}
	}
	for _, e := range t.mu.others {
		if e.BrokerGroup == brokerGroup && e.State == Alive {
			t.noteLeaderLocked(e.Tags)
		}
	}
}

// noteLeaderLocked keeps Leader up to date with the tags of a living node.
func (t *table) noteLeaderLocked(node Tags) {
	last, known := t.mu.leaders[node.BrokerGroup]
	switch {
	case node.LeaderTerm == 0 || node.BrokerGroup == t.mu.self.BrokerGroup:
	case known && clusterid.Succeeds(last.ClusterID, node.ClusterID):
	case !known || node.LeaderTerm >= last.LeaderTerm || node.ClusterID != last.ClusterID:
		t.mu.leaders[node.BrokerGroup] = node
	}
}
