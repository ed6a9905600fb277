package membership

import (
	"fmt"
	"slices"
	"sort"
	"strings"
)

// Decision of Bootstrap.
type Decision uint8

// Decisions.
const (
	// Wait: not now; ask again when members change.
	Wait Decision = iota
	// BootstrapHere: this node bootstraps the group with BootstrapSet, now.
	BootstrapHere
	// NeverHere: this node must never bootstrap.
	NeverHere
)

// String is the decision in words.
func (d Decision) String() string {
	return [...]string{"wait", "bootstrap here", "never here"}[d]
}

// Bootstrap decides, as Consul's bootstrap-expect does, whether this node starts the group's first
// configuration: when expect members of its group are alive, all of them expect the same number and
// none of them has data, the node with the lowest id does. A node that has data already belongs to
// a cluster and never bootstraps, and no node bootstraps while any known member has data: nodes
// that were wiped wait to be added by those that still have theirs.
//
// It is a pure function. The caller asks again whenever members change. All first nodes must be
// configured with their exact number: if there are more nodes, and two of them see different
// subsets of the others, no rule that uses gossip alone is safe.
func Bootstrap(self Tags, members []Member, expect int) (decision Decision, reason string) {
	if self.holdsData() {
		return NeverHere, "this node holds data of a cluster and starts from that data"
	}
	if expect <= 0 {
		return NeverHere, "bootstrap-expect is 0: this node waits to be added by a cluster's leader"
	}
	var alien []string
	for _, m := range members {
		if m.ClusterName != self.ClusterName || m.BrokerGroup != self.BrokerGroup || m.NodeID == self.NodeID {
			continue
		}
		if m.holdsData() {
			// Its state does not matter: even if it is down, its data must not be ignored.
			return Wait, fmt.Sprintf("node %s (%s) holds data of a cluster: waiting to be added to that one", m.NodeID,
				m.State)
		}
		if m.State == Alive && m.BootstrapExpect != 0 && m.BootstrapExpect != expect {
			alien = append(alien, fmt.Sprintf("%s expects %d", m.NodeID, m.BootstrapExpect))
		}
	}
	for _, m := range members {
		if m.HasSightedData && m.Lives() && m.ClusterName == self.ClusterName && m.BrokerGroup == self.BrokerGroup {
			return Wait, fmt.Sprintf("the join list of node %s has led to data of a cluster: waiting to be added to "+
				"that cluster; if that data is gone for good, restart that node", m.NodeID)
		}
	}
	if len(alien) > 0 {
		return Wait, fmt.Sprintf("bootstrap-expect is %d here but %s: give all first nodes the same number", expect,
			strings.Join(alien, ", "))
	}
	set, seen := candidates(self, members, expect)
	if seen < expect {
		return Wait, fmt.Sprintf("%d of %d expected nodes are here (%s)", seen, expect, names(set))
	}
	switch first := set[0].NodeID; {
	case first == self.NodeID:
		return BootstrapHere, fmt.Sprintf("all %d expected nodes are here and this one has the lowest id (%s)", expect,
			names(set))
	default:
		return Wait, fmt.Sprintf("node %s has the lowest id of %s and bootstraps", first, names(set))
	}
}

// BootstrapSet are the nodes of the first configuration, by id: what the node for which
// Bootstrap says BootstrapHere bootstraps with.
func BootstrapSet(self Tags, members []Member, expect int) []Member {
	set, _ := candidates(self, members, expect)
	return set
}

// candidates are the lowest expect ids of those who may form the first configuration, and how many there are.
func candidates(self Tags, members []Member, expect int) (set []Member, seen int) {
	for _, m := range members {
		if m.State == Alive && m.ClusterName == self.ClusterName && m.BrokerGroup == self.BrokerGroup &&
			m.BootstrapExpect == expect {
			set = append(set, m)
		}
	}
	sort.Slice(set, func(i, j int) bool { return set[i].NodeID < set[j].NodeID })
	return set[:min(len(set), max(expect, 0))], len(set)
}

func names(ms []Member) string {
	out := make([]string, len(ms))
	for i, m := range ms {
		out[i] = m.NodeID
	}
	return strings.Join(out, " ")
}

// CheckBrokerName returns an error if a node without data has met its cluster's name with another home group. Such a
// node must end: if it bootstrapped, two clusters of one name would serve, and clients would mix their routes. So must
// a node of a further group whose id belongs to a node of another group.
//
// A node whose own group has data is in the right place, and it is the other node that ends. Refused nodes count too,
// since a second group often has the node ids of the first.
func CheckBrokerName(self Tags, members []Member, refused []Refused) error {
	met := slices.Clone(members)
	for _, r := range refused {
		met = append(met, r.Member)
	}
	var err error
	for _, m := range met {
		hasData := m.holdsData()
		switch {
		case m.ClusterName != self.ClusterName:
		case m.Home() == self.Home() && m.BrokerGroup == self.BrokerGroup && hasData:
			return nil
		case err != nil:
		case m.Home() == self.Home():
			if m.NodeID == self.NodeID && m.BrokerGroup != self.BrokerGroup && hasData {
				err = fmt.Errorf("broker group %s has a node %s at %s, and node ids are unique in a cluster: choose "+
					"another --node-id", m.BrokerGroup, m.NodeID, m.GossipAddr)
			}
		case self.HomeGroup != "" && hasData:
			err = fmt.Errorf("node %s at %s has the cluster name %s too, but its home group is %s, and this node has "+
				"--home-group %s", m.NodeID, m.GossipAddr, m.ClusterName, m.Home(), self.HomeGroup)
		case hasData || m.State == Alive && m.HomeGroup == "" && self.HomeGroup == "":
			err = fmt.Errorf("node %s at %s has the cluster name %s too, but the broker name %s, and this node has "+
				"--broker-name %s. To add this node to that broker group, use --broker-name %[4]s. A further broker "+
				"group of that cluster needs --home-group %[6]s. A further cluster needs another --cluster-name, a "+
				"--join list of its own nodes, and its own name server list in its clients", m.NodeID, m.GossipAddr,
				m.ClusterName, m.BrokerGroup, self.BrokerGroup, m.Home())
		}
	}
	return err
}
