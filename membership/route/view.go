package route

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"raftmq/fsm/metadata"
	"raftmq/membership"
)

// gossipSettles is how long after its start this node may not have met all living nodes.
const gossipSettles = 30 * time.Second

// groupView is what one answer knows of a broker group, whether this node's or another.
type groupView struct {
	name, cluster string
	leader        string          // a node id, or "" if gossip has not named one
	nodes         []metadata.Node // that serve clients
	gossip        []membership.Member
	leaderAddress string
	// standby says that topics may have a standby name, standbyDefault that those without a choice of their own do.
	standby, standbyDefault bool

	external bool // the addresses of nodes are those of the other side
	// complete: gossip reaches other nodes and has had time to meet all. A node that it does not
	// know is dead then: gossip forgets nodes that died long ago, or before this process started.
	complete bool
}

// members returns what gossip knows. It copies the list, so an answer calls it once.
func (r *Router) members() []membership.Member {
	if r.cfg.Gossip == nil {
		return nil
	}
	return r.cfg.Gossip()
}

// view describes a broker group. ownLeader leads this node's group.
func (r *Router) view(name, ownLeader string, members []membership.Member) *groupView {
	own := &r.cfg.Own
	v := &groupView{name: name, cluster: own.ClusterName, external: r.external}
	if name == own.Name {
		v.leader, v.nodes = ownLeader, slices.Clone(own.Tables.ServingNodes())
		for i := range v.nodes {
			if v.nodes[i].ID == own.NodeID {
				v.nodes[i].ClientAddr = own.ClientAddr
			}
		}
		if own.LeaderAddress != nil {
			v.leaderAddress = own.LeaderAddress()
		}
		v.standby, v.standbyDefault = own.Standby != StandbyNever, own.Standby.ByDefault(own.Tables)
	} else {
		head := own.Tables.Directory().Copy(name).Head
		for _, n := range head.Nodes {
			node := metadata.Node{Number: n.Number}
			node.ID, node.ClientAddr = n.ID, n.ClientAddr
			v.nodes = append(v.nodes, node)
		}
		v.leaderAddress, v.standby, v.standbyDefault = head.LeaderAddress, head.Standby, head.StandbyDefault
		leader, _ := r.cfg.LeaderOf(name)
		if len(head.Nodes) > 0 { // A group that was down when this node started has a broker id 0 too (Whole-List).
			leader.NodeID = cmp.Or(leader.NodeID, head.Nodes[0].ID)
		}
		v.leader = leader.NodeID
	}
	if r.external {
		v.leaderAddress = "" // It belongs to the inside.
	}
	living := 0
	for _, m := range members {
		if m.BrokerGroup != name || m.ClusterName != v.cluster {
			continue
		}
		if v.gossip = append(v.gossip, m); m.State == membership.Alive {
			living++
		}
	}
	v.complete = living > 1 && r.cfg.Now().Sub(r.start) > gossipSettles
	return v
}

func (v *groupView) member(id string) (membership.Member, bool) {
	i := slices.IndexFunc(v.gossip, func(m membership.Member) bool { return m.NodeID == id })
	if i < 0 {
		return membership.Member{}, false
	}
	return v.gossip[i], true
}

// addr is a node's client address: the tables' first, gossip's when they have none.
func (v *groupView) addr(id string) string {
	for _, node := range v.nodes {
		if node.ID == id && !v.external && clientAddr(node.ClientAddr) {
			return node.ClientAddr
		}
	}
	if m, ok := v.member(id); ok && clientAddr(m.ClientAddr) {
		return m.ClientAddr
	}
	return ""
}

// dead reports whether gossip has declared a node dead, or the node has left. A suspected one is not dead.
func (v *groupView) dead(id string) bool {
	m, ok := v.member(id)
	if !ok {
		return v.complete
	}
	return !m.Lives()
}

// clientAddr reports whether an address may be used in a route: the Go client cuts the text at
// commas and at the first colon after a quote is removed, and trims nothing.
func clientAddr(a string) bool { return a != "" && !strings.ContainsAny(a, ", \"{}") }
