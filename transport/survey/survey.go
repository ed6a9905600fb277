// Package survey asks all nodes of a cluster for their status, compares the answers, and says what is wrong and what
// to do. It needs no leader and prints nothing: "raftmq cluster status" and the console show what it returns.
package survey

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"raftmq/fsm/clusterid"
	"raftmq/transport/client"
)

// Node is what one node said, or why it said nothing.
type Node struct {
	Address string  `json:"address"`
	NodeID  string  `json:"nodeId,omitempty"` // also of a silent one, if a peer knows it by this address
	Status  *Status `json:"status,omitempty"`
	// BrokerGroup is set in a cluster with several.
	BrokerGroup string `json:"brokerGroup,omitempty"`
	// Behind is how far it is behind the leader, nil without one.
	Behind *Lag   `json:"behind,omitempty"`
	Error  string `json:"error,omitempty"`
	// Unreachable are its addresses in routes that do not work (DialRoutes).
	Unreachable []Unreachable `json:"unreachable,omitempty"`
	// Groups is set for the leader (AddGroups).
	Groups *Groups `json:"consumerGroups,omitempty"`
	// Differences are sentences about topics and consumer groups that differ between broker groups. Only the first node
	// has them, and only if the caller has asked the groups (adminclient.Client.Differences).
	Differences []string `json:"differences,omitempty"`

	Cause error `json:"-"` // of Error
	gone  bool  // a silent one that is no longer a member
}

// Lag is a node's lag. The nodes are asked one after the other under load, so small figures mean nothing.
type Lag struct {
	Entries uint64 `json:"entries"` // Raft entries
	Bytes   int64  `json:"bytes"`   // of commit log
}

// Ask asks the named nodes and, with peers set, the nodes of all broker groups that those know of. A node that is
// reached under two addresses is listed once.
func Ask(ctx context.Context, addrs []string, timeout time.Duration, peers bool) []Node {
	return askAll(ctx, addrs, timeout, func(string) bool { return peers })
}

// AskGroup is Ask for the peers in one broker group, so that it does not wait for the others. "" stands for all.
func AskGroup(ctx context.Context, addrs []string, timeout time.Duration, name string) []Node {
	return askAll(ctx, addrs, timeout, func(brokerGroup string) bool { return name == "" || name == brokerGroup })
}

func askAll(ctx context.Context, addrs []string, timeout time.Duration, wanted func(brokerGroup string) bool) []Node {
	var nodes []Node
	answers := make(chan Node)
	// firstHand has each address that was asked, and is false if only another broker group has named it.
	firstHand, ids, answering := map[string]bool{}, map[string]bool{}, map[string]bool{}
	waiting := 0
	ask := func(addr string, first bool, brokerGroupID string) {
		was, asked := firstHand[addr]
		if firstHand[addr] = was || first; !asked {
			waiting++
			go func() { answers <- askMember(ctx, addr, timeout, brokerGroupID) }()
		}
	}
	for _, addr := range addrs {
		ask(addr, true, "")
	}
	for ; waiting > 0; waiting-- {
		n := <-answers
		nodes = append(nodes, n)
		if n.Status == nil {
			continue
		}
		ids[n.Status.NodeID], answering[n.Status.BrokerGroup] = true, true
		for _, p := range n.Status.Peers {
			if p.ClientAddr != "" && !n.Status.gone(p) && !ids[p.NodeID] && wanted(n.Status.BrokerGroup) {
				ask(p.ClientAddr, true, n.Status.BrokerGroupID) // at once: a silent node holds up no other
			}
		}
		for _, g := range n.Status.BrokerGroups {
			for _, p := range g.Nodes {
				if !ids[p.NodeID] && wanted(g.Name) {
					ask(p.ClientAddr, false, g.ID)
				}
			}
		}
	}
	// A group knows its members better than an old directory does.
	nodes = Sort(slices.DeleteFunc(assign(nodes, wanted), func(n Node) bool {
		return n.Status == nil && !firstHand[n.Address] && answering[n.BrokerGroup]
	}))
	for _, g := range Split(nodes) {
		Compare(g.Nodes)
	}
	return nodes
}

// Compare sets the fields that depend on the answers of the other nodes of a broker group.
func Compare(nodes []Node) {
	leader, view := Leader(nodes), View(nodes)
	for i := range nodes {
		n := &nodes[i]
		if n.Status != nil {
			n.NodeID = n.Status.NodeID
			if leader != nil {
				n.Behind = &Lag{Behind(leader.AppliedIndex, n.Status.AppliedIndex),
					int64(Behind(uint64(leader.LogMax), uint64(n.Status.LogMax)))}
			}
			continue
		}
		if view != nil {
			for _, p := range view.Peers {
				if p.ClientAddr == n.Address {
					n.NodeID, n.gone = p.NodeID, view.gone(p)
				}
			}
		}
	}
}

// Behind is how much less a node has than the leader, which may have been asked first.
func Behind(leader, node uint64) uint64 {
	if node >= leader {
		return 0
	}
	return leader - node
}

// Sort orders by broker group and node id, the silent ones last, and drops a node's second answer.
func Sort(nodes []Node) []Node {
	slices.SortStableFunc(nodes, func(a, b Node) int {
		switch {
		case a.BrokerGroup != b.BrokerGroup:
			return strings.Compare(a.BrokerGroup, b.BrokerGroup)
		case a.Status != nil && b.Status != nil:
			return strings.Compare(a.Status.NodeID, b.Status.NodeID)
		case a.Status != nil:
			return -1
		case b.Status != nil:
			return 1
		}
		return strings.Compare(a.Address, b.Address)
	})
	return slices.CompactFunc(nodes, func(a, b Node) bool {
		return a.Status != nil && b.Status != nil && a.Status.NodeID == b.Status.NodeID &&
			a.Status.BrokerGroupID == b.Status.BrokerGroupID
	})
}

// askMember asks an address that a node of a broker group has named. A node of an unrelated cluster counts as silent,
// so that no command acts on that cluster (Copy-Harms-Nothing). With the id "", any response counts.
func askMember(ctx context.Context, addr string, timeout time.Duration, brokerGroupID string) Node {
	n := askNode(ctx, addr, timeout)
	if n.Status == nil || n.Status.BrokerGroupID == "" || brokerGroupID == "" ||
		clusterid.Related(n.Status.BrokerGroupID, brokerGroupID) {
		return n
	}
	err := fmt.Errorf("node %s responds there, but %w (%s)", n.Status.NodeID, client.ErrOtherCluster,
		n.Status.BrokerGroupID)
	return Node{Address: addr, Error: err.Error(), Cause: err}
}

func askNode(ctx context.Context, addr string, timeout time.Duration) Node {
	ctx, cancel := client.WithPatience(ctx, timeout)
	defer cancel()
	status, err := Fetch(ctx, addr)
	if err != nil {
		reason, _ := Silence(err)
		return Node{Address: addr, Error: reason, Cause: err}
	}
	return Node{Address: addr, Status: status}
}

// Fetch asks one node.
func Fetch(ctx context.Context, addr string) (*Status, error) {
	status, err := client.NodeStatus(ctx, addr)
	if err != nil {
		return nil, err
	}
	return &Status{*status}, nil
}

// View is the status that speaks for the cluster: the leader's, or the first one. nil if no node answers.
func View(nodes []Node) *Status { return cmp.Or(Leader(nodes), FirstAnswer(nodes)) }

// FirstAnswer is the status of the first node that answers, nil if none does.
func FirstAnswer(nodes []Node) *Status {
	for _, n := range nodes {
		if n.Status != nil {
			return n.Status
		}
	}
	return nil
}

// Leader is the node that says it takes writes; of two, which a cut network allows for a
// moment, the one of the higher generation, and then of the higher term.
func Leader(nodes []Node) *Status {
	var leader *Status
	for _, n := range nodes {
		if s := n.Status; s != nil && s.Ready && (leader == nil || s.outranks(leader)) {
			leader = s
		}
	}
	return leader
}

func (s *Status) outranks(other *Status) bool {
	return clusterid.Succeeds(s.BrokerGroupID, other.BrokerGroupID) ||
		s.Term > other.Term && !clusterid.Succeeds(other.BrokerGroupID, s.BrokerGroupID)
}

// StatusOf is the status of one node, nil if it does not answer.
func StatusOf(nodes []Node, nodeID string) *Status {
	for _, n := range nodes {
		if n.Status != nil && n.Status.NodeID == nodeID {
			return n.Status
		}
	}
	return nil
}

// Voters counts the voters that view knows, and those of them that answer.
func Voters(nodes []Node, view *Status) (there, voters int) {
	if view == nil {
		return 0, 0
	}
	for _, p := range view.Peers {
		if p.Suffrage == "voter" {
			voters++
			if StatusOf(nodes, p.NodeID) != nil {
				there++
			}
		}
	}
	return there, voters
}
