package consumergroups

import (
	"fmt"
	"maps"
	"slices"

	"raftmq/fsm/messaging"
	"raftmq/fsm/pop"
	"raftmq/fsm/pop/inflight"
	"raftmq/membership/clients"
	"raftmq/transport/clientcall"
	"raftmq/transport/remoting"
)

// CheckVersions refuses the requests about offsets if a member of the group is too old for them.
func CheckVersions(g *clientcall.Group) error {
	for _, m := range g.Members {
		if m.Version < remoting.VersionMinResetOffset {
			return fmt.Errorf("the client does not support this feature. version=%s", remoting.VersionName(m.Version))
		}
	}
	return nil
}

// Pops reports whether members of a group may pop a topic: its mode says so, or they do not speak remoting.
func (gs *Groups) Pops(g *clientcall.Group, topic string) bool {
	mode, _ := gs.tables.Pop.Mode(inflight.Subscription{Topic: topic, Group: g.Name})
	return mode.Pop || slices.ContainsFunc(g.Members, otherProtocol)
}

func otherProtocol(m clientcall.Member) bool { return m.Node == "" && !remotes(m.Client) }

// remotes reports whether a client of this node's registry speaks remoting. The others speak gRPC.
func remotes(c clients.Client) bool {
	_, is := c.Conn.(clientcall.Remoting)
	return is
}

// Members returns a consumer group with its members on all nodes.
func (gs *Groups) Members(group string) *clientcall.Group {
	g := gs.cfg.Calls.Group(group)
	g.AddOtherNodes()
	return g
}

// HasPullConsumers reports whether pull consumers of a group may read a topic. They need no subscription for that.
func (gs *Groups) HasPullConsumers(g *clientcall.Group, topic string) bool {
	return len(g.Members) > 0 && g.ConsumeType == remoting.ConsumeActively && !gs.Pops(g, topic)
}

// MoveOf describes the reset of a consumer group to offsets in a topic.
func (gs *Groups) MoveOf(g *clientcall.Group, topic string, offsets map[int32]int64) messaging.Move {
	return messaging.Move{
		Group:            g.Name,
		Offsets:          messaging.Offsets{topic: offsets},
		Online:           len(g.Members) > 0,
		HasPullConsumers: gs.HasPullConsumers(g, topic),
		Broadcasts:       g.MessageModel == clients.Broadcasting && !gs.tables.HasOffsets(g.Name, topic),
	}
}

// OffsetTable returns offsets in the form in which consumers and tools get them.
func (gs *Groups) OffsetTable(topic string, offsets map[int32]int64) *remoting.OffsetTable {
	var list []remoting.QueueOffset
	for _, id := range slices.Sorted(maps.Keys(offsets)) {
		list = append(list, remoting.QueueOffset{Queue: gs.queue(topic, id), Offset: offsets[id]})
	}
	return &remoting.OffsetTable{OffsetTable: list}
}

// MayPass returns an error if the consumers of a group must not be moved past a message that blocks a queue.
func (gs *Groups) MayPass(g *clientcall.Group, m pop.Unfinished) error {
	owner, online := g.Member(m.Client)
	if !online {
		return nil
	}
	if g.ConsumeType == remoting.ConsumeActively {
		return fmt.Errorf("the consumers of %s pull by themselves and cannot be moved: stop them first", g.Name)
	}
	offsets, _ := owner.Offsets(m.StoredIn) // its last commit may be seconds old
	if slices.ContainsFunc(offsets, func(o remoting.QueueOffset) bool {
		return o.Queue == gs.queue(m.StoredIn, m.QueueID) && o.Offset > m.Offset
	}) {
		return fmt.Errorf("consumer %s has finished the message meanwhile", m.Client)
	}
	return nil
}

func (gs *Groups) queue(topic string, id int32) remoting.MessageQueue {
	return remoting.MessageQueue{BrokerName: gs.svc.RegisteredName(), QueueID: id, Topic: topic}
}
