package membership

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"raftmq/fsm/clusterid"
)

// A further broker group that was restored without replacing its original passes the checks of every cluster until it
// has a home group. The home group refuses a broker name that is taken. That refusal would come too late after a join,
// because the join shows the copy's empty nodes to the original (Copy-Harms-Nothing). A member list cannot rule out an
// original either, because it has only the living nodes that its node has met. So the copy asks before it joins.

// ErrBrokerNameTaken: this node belongs to a restored further broker group, and does not join a cluster that has
// another broker group with its name. Refused lists it.
var ErrBrokerNameTaken = errors.New("membership: the broker name is taken")

// ErrNameUnconfirmed: this node belongs to a restored further broker group, and does not join a cluster before the
// home group has said that its broker name is free. Refused lists it.
var ErrNameUnconfirmed = errors.New("membership: the home group has not confirmed the broker name")

// needsHomeGroup reports whether the node has the data of a further broker group that belongs to no cluster yet.
func (t Tags) needsHomeGroup() bool { return t.ClusterID != "" && t.homeID() == "" }

// couldAdmit reports whether the node is part of a cluster, or of a new home group, that self could join.
func (t Tags) couldAdmit(self Member) bool {
	return t.isNamesake(self) || t.ClusterName == self.ClusterName && t.BrokerGroup == self.Home() && t.HomeGroup == ""
}

// couldAdmit reports whether any node of the list could admit self.
func (s sighting) couldAdmit(self Member) bool {
	return s.has(func(t Tags) bool { return t.couldAdmit(self) })
}

// askHomeGroup refuses a list unless its cluster is known to have no other broker group with the name of self's broker
// group. The list must have a node that could admit self.
func (m *Membership) askHomeGroup(self Member, s sighting) error {
	nodes := slices.DeleteFunc(slices.Clone(s.nodes), func(n sightedNode) bool { return !n.couldAdmit(self) })
	// The home group's latest leader comes first.
	slices.SortFunc(nodes, func(a, b sightedNode) int {
		return cmp.Or(cmp.Compare(b.homeTerm(), a.homeTerm()), cmp.Compare(a.NodeID, b.NodeID))
	})
	node := nodes[0].Member
	var err error
	switch id, unheard := m.listedID(node, self.BrokerGroup); {
	case unheard != nil:
		err = fmt.Errorf("%w: %w. This restored node joins node %s at %s only when the leader of home group %s has "+
			"confirmed that the broker name %s is free", ErrNameUnconfirmed, unheard, node.NodeID, node.GossipAddr,
			self.Home(), self.BrokerGroup)
	case id != "" && !clusterid.Related(id, self.ClusterID):
		err = fmt.Errorf("%w: the cluster of node %s at %s has a broker group %s already, or has retired that name. "+
			"For a drill, name only nodes of the drill in --join. To replace a broker group that is not retired, "+
			"restore its backup with --replace", ErrBrokerNameTaken, node.NodeID, node.GossipAddr, self.BrokerGroup)
		m.rememberNamesake(node)
	default:
		return nil
	}
	m.table.refuse(refusal{node, err})
	return err
}

// rememberClusters notes the clusters that self's addresses lead to while self has no home group. Only its admission
// will show which of them are other clusters.
func (m *Membership) rememberClusters(self Member, all []sighting) {
	if !self.needsHomeGroup() {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, s := range all {
		for _, n := range s.nodes {
			if n.isNamesake(self) {
				m.mu.sightedClusters[n.homeID()] = n.Member
			}
		}
	}
}

// checkAdmitted returns an error if self has no home group yet, and its addresses lead or have led to a cluster. An
// unknown empty node can be that cluster's, and would connect it to this copy.
func (m *Membership) checkAdmitted(self Member) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !self.needsHomeGroup() || len(m.mu.sightedClusters) == 0 {
		return nil
	}
	node := m.mu.sightedClusters[slices.Min(slices.Collect(maps.Keys(m.mu.sightedClusters)))]
	return fmt.Errorf("%w: the join list has led to the cluster of node %s at %s, so this restored node contacts no "+
		"empty node until home group %s has admitted broker group %s", ErrNameUnconfirmed, node.NodeID,
		node.GossipAddr, self.Home(), self.BrokerGroup)
}

// listedID is Copy.ListedID for a node that may not lead the home group.
func (m *Membership) listedID(node Member, brokerGroup string) (string, error) {
	if node.homeTerm() == 0 {
		return "", errors.New("the member list has no leader of the home group")
	}
	return m.cfg.Copy.ListedID(m.ctx, node.Tags, brokerGroup)
}

// homeTerm returns the term in which the node leads a home group, or 0.
func (t Tags) homeTerm() uint64 {
	if t.HomeGroup != "" {
		return 0
	}
	return t.LeaderTerm
}
