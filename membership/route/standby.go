package route

import (
	"slices"
	"strconv"
	"strings"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/membership"
)

// A producer whose send failed retries at once on another brokerName of the topic's route, and asks for a new route
// only every 30 s. A group has one brokerName, so its route can get a second one for writing: the standby name, whose
// port forwards writes to the current leader. Applications see the longer list of queues, so the name is the operator's
// choice (Calm-Is-RocketMQ).
//
// The standby name has all Q queues of the topic, and its queue N is the group's queue N. A producer's list has Q or 2Q
// entries, and entry N is queue N mod Q in both (Same-Queue). So the name can be given and withheld at any time.

// standbySuffix follows the group's name in the standby name, and the cluster's name in the name of its cluster: tools
// that change all brokers of a cluster must not reach the group twice.
const standbySuffix = "-standby"

// GroupOf returns the broker group of a broker name, which may be a standby name.
func GroupOf(brokerName string) string { return strings.TrimSuffix(brokerName, standbySuffix) }

// Standby is a standby name in a route.
type Standby struct {
	Broker
	Queues int32 // to write to
}

// StandbyChoice is what a node's settings say about standby names.
type StandbyChoice uint8

// Values of StandbyChoice.
const (
	StandbyNever StandbyChoice = iota // no topic has one
	StandbyOff                        // only topics for which it was turned on
	StandbyKept                       // StandbyOn if the cluster had them before they were a choice, else StandbyOff
	StandbyOn                         // all topics but those for which it was turned off
)

// ByDefault reports whether topics without a choice of their own get a standby name.
func (c StandbyChoice) ByDefault(tables *metadata.Tables) bool {
	switch level := tables.Level(); {
	case c < StandbyKept || level < command.LevelStandby:
		return false
	case level < command.LevelStandbyChoice:
		return true
	}
	return c == StandbyOn || tables.KeptStandbyNames()
}

// InUse reports whether any topic may get a standby name.
func (c StandbyChoice) InUse(tables *metadata.Tables) bool {
	return c.ByDefault(tables) || c != StandbyNever && tables.AnyTopicStandby()
}

// standby returns the standby names of a topic that has only one share.
func (r *Router) standby(v *groupView, s command.Share) []Standby {
	tables := r.cfg.Own.Tables
	if !v.standby || r.cfg.Gossip == nil || !sendsAnywhere(tables, s) {
		return nil
	}
	if tables.Level() < command.LevelStandbyChoice {
		return formerStandby(v, s)
	}
	if on := s.Standby == "true" || s.Standby == "" && v.standbyDefault; !on || keepsOrder(s) {
		return nil
	}
	b, ok := standbyBroker(v)
	if !ok {
		return nil
	}
	return []Standby{{b, s.Write}}
}

// standbyBroker is a group's standby name; false if there is no other node to fail over to, or no live one has
// announced a standby port.
func standbyBroker(v *groupView) (Broker, bool) {
	if len(v.nodes) < 2 {
		return Broker{}, false
	}
	for _, m := range standbyNodes(v) {
		if m.Lives() {
			return Broker{
				Name:    v.name + standbySuffix,
				Cluster: v.cluster + standbySuffix,
				Addrs:   map[int64]string{0: m.StandbyAddr},
			}, true
		}
	}
	return Broker{}, false
}

// StandbyBrokers lists the standby names that routes may contain. Tools look up each name of a route in the cluster
// table (Whole-Broker).
func (r *Router) StandbyBrokers() (out []Broker) {
	own := &r.cfg.Own
	views, _ := r.views()
	for _, v := range views {
		inUse := v.standby // Another group's nodes announce a standby port only if that group uses standby names.
		if v.name == own.Name {
			inUse = own.Tables.Level() >= command.LevelStandbyChoice && own.Standby.InUse(own.Tables)
		}
		if b, ok := standbyBroker(v); ok && inUse {
			out = append(out, b)
		}
	}
	return out
}

// formerStandby returns standby names as releases of feature levels 3 and 4 give them: one for each node that may fail,
// with two queues, whether or not that node is alive. While such a release may run on another node, producers that
// hash keys must get a list of the same length from this one.
func formerStandby(v *groupView, s command.Share) []Standby {
	members := standbyNodes(v)
	if !v.standbyDefault || len(members) == 0 {
		return nil
	}
	var out []Standby
	for i := range (len(v.nodes) - 1) / 2 {
		b := Broker{
			Name:    v.name + standbySuffix,
			Cluster: v.cluster,
			Addrs:   map[int64]string{0: members[i%len(members)].StandbyAddr},
		}
		if i > 0 {
			b.Name += "-" + strconv.Itoa(i+1)
		}
		out = append(out, Standby{b, min(s.Write, 2)})
	}
	return out
}

// sendsAnywhere reports whether applications write to a topic, and take its queues from the brokers of its route.
func sendsAnywhere(tables *metadata.Tables, s command.Share) bool {
	settings, _ := tables.Settings()
	settings.BrokerName = s.BrokerGroup
	if s.Perm&metadata.PermWrite == 0 || s.Write == 0 || record.OfGroup(s.Topic) || settings.IsSystemTopic(s.Topic) {
		return false
	}
	_, ordered := tables.OrderedQueues(s.Topic)
	return !ordered
}

// keepsOrder reports whether producers rely on the order of a topic's sends without waiting for each. Sends on two
// connections would overtake each other.
func keepsOrder(s command.Share) bool { return s.Write == 1 || metadata.KeepsOrder(s) }

// standbyNodes are the nodes of a group that have announced a standby port: live followers first, then the leader, then
// the others.
func standbyNodes(v *groupView) (found []membership.Member) {
	for _, n := range v.nodes {
		if m, ok := v.member(n.ID); ok && clientAddr(m.StandbyAddr) {
			found = append(found, m)
		}
	}
	rank := func(m membership.Member) int {
		switch {
		case m.State != membership.Alive || m.Leaving || m.Draining:
			return 2
		case m.NodeID == v.leader:
			return 1
		}
		return 0
	}
	slices.SortStableFunc(found, func(a, b membership.Member) int { return rank(a) - rank(b) })
	return found
}
