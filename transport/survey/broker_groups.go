package survey

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// BrokerGroup is the part of a survey that is about one broker group. Leader, View and the other functions that
// compare nodes take the nodes of one group.
type BrokerGroup struct {
	Name  string // "" in a cluster of one group
	Nodes []Node
}

// Split returns the broker groups of sorted nodes, at least one. They share the nodes.
func Split(nodes []Node) (groups []BrokerGroup) {
	from := 0
	for i := 1; i < len(nodes); i++ {
		if nodes[i].BrokerGroup != nodes[from].BrokerGroup {
			groups, from = append(groups, BrokerGroup{nodes[from].BrokerGroup, nodes[from:i]}), i
		}
	}
	if len(nodes) == 0 {
		return []BrokerGroup{{}}
	}
	return append(groups, BrokerGroup{nodes[from].BrokerGroup, nodes[from:]})
}

// Says begins each line of a text about the group with its name, if it has one.
func (g BrokerGroup) Says(text string) string {
	if g.Name == "" {
		return text
	}
	var b strings.Builder
	prefix := "broker group " + g.Name + ": "
	for line := range strings.Lines(text) {
		b.WriteString(prefix + strings.TrimPrefix(line, prefix))
	}
	return b.String()
}

// Has reports whether a node is known in the group, though it may not answer.
func (g BrokerGroup) Has(nodeID string) bool {
	return slices.ContainsFunc(g.Nodes, func(n Node) bool {
		return n.NodeID == nodeID || n.Status != nil && n.Status.Peer(nodeID).Gossip != ""
	})
}

// Addresses are those of the nodes that answer.
func (g BrokerGroup) Addresses() (addrs []string) {
	for _, n := range g.Nodes {
		if n.Status != nil {
			addrs = append(addrs, n.Address)
		}
	}
	return addrs
}

// AllLed reports whether each broker group has a leader that takes writes.
func AllLed(nodes []Node) bool {
	return !slices.ContainsFunc(Split(nodes), func(g BrokerGroup) bool { return Leader(g.Nodes) == nil })
}

// WhySilent is SilentText for one of the nodes of all groups, without the line's end.
func WhySilent(nodes []Node, n Node) string {
	groups := Split(nodes)
	g := groups[max(0, slices.IndexFunc(groups, func(g BrokerGroup) bool { return g.Name == n.BrokerGroup }))]
	return strings.TrimSpace(g.Says(SilentText(n, Leader(g.Nodes) != nil)))
}

// First returns the status of the node that answers first, or nil if none does.
func First(ctx context.Context, addrs []string, timeout time.Duration) *Status {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answers := make(chan *Status, len(addrs))
	for _, addr := range addrs {
		go func() { answers <- askNode(ctx, addr, timeout).Status }()
	}
	for range addrs {
		if s := <-answers; s != nil {
			return s
		}
	}
	return nil
}

// assign gives each node its broker group, if an answer says that there are several. For a wanted group without a
// known node it adds a placeholder without an address, so that commands report that group as missing (All-Or-Aloud).
func assign(nodes []Node, wanted func(brokerGroup string) bool) []Node {
	home, missing, known := "", map[string]bool{}, map[string]Node{}
	for _, n := range nodes {
		if n.Status == nil {
			continue
		}
		home = cmp.Or(home, n.Status.HomeGroup)
		for _, p := range n.Status.Peers {
			known[p.ClientAddr] = Node{NodeID: p.NodeID, BrokerGroup: n.Status.BrokerGroup}
		}
		for _, g := range n.Status.BrokerGroups {
			missing[g.Name] = wanted(g.Name)
			for _, p := range g.Nodes {
				if _, has := known[p.ClientAddr]; !has {
					known[p.ClientAddr] = Node{NodeID: p.NodeID, BrokerGroup: g.Name}
				}
			}
		}
	}
	for i := 0; i < len(nodes) && home != ""; i++ {
		if n := &nodes[i]; n.Status != nil {
			n.BrokerGroup = n.Status.BrokerGroup
		} else {
			n.NodeID, n.BrokerGroup = known[n.Address].NodeID, cmp.Or(known[n.Address].BrokerGroup, home)
		}
		missing[nodes[i].BrokerGroup] = false
	}
	for name, is := range missing {
		if is {
			nodes = append(nodes, Node{BrokerGroup: name, Error: "none of its nodes is known"})
		}
	}
	return nodes
}

// groupDifferences says where broker groups should be alike and are not, a line each.
func groupDifferences(groups []BrokerGroup) string {
	var b strings.Builder
	var leaders []*Status
	settings := map[string]string{}
	for _, g := range groups {
		if leader := Leader(g.Nodes); leader != nil {
			leaders = append(leaders, leader)
			maps.Copy(settings, leader.ChangedSettings)
		}
	}
	compare := func(what, cure string, of func(*Status) string) {
		var each []string
		differ := false
		for _, s := range leaders {
			each, differ = append(each, s.BrokerGroup+" has "+of(s)), differ || of(s) != of(leaders[0])
		}
		if differ {
			fmt.Fprintf(&b, "the broker groups differ in %s: %s; %s\n", what, strings.Join(each, ", "), cure)
		}
	}
	compare("their feature level", "raftmq cluster upgrade raises all",
		func(s *Status) string { return fmt.Sprint(s.ClusterLevel) })
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		compare("the setting "+name, "raftmq config set, or config unset, changes all",
			func(s *Status) string { return cmp.Or(s.ChangedSettings[name], "its nodes' own value") })
	}
	compare("having a continuous backup", "give all nodes the same --bucket", func(s *Status) string {
		return inflect(s.Backup != nil, "one", "none")
	})
	return b.String()
}
