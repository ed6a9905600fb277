package guest

import (
	"slices"
	"strings"
	"sync"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/metadata"
	"raftmq/membership/route"
	"raftmq/transport/remoting"
)

// This file decides which topics are registered (Guest-Only).

// ownShares returns this cluster's shares by topic. Of the system topics it has only those of ownNames: with TBW102,
// for example, the host's producers would create their new topics here.
func (g *Guest) ownShares() map[string]ownShare {
	tables, names := g.cfg.Tables, g.ownNames()
	shares := map[string]ownShare{}
	for _, t := range slices.Collect(tables.EachTopic) {
		if tables.IsSystemTopic(t.TopicName) && !slices.Contains(names, t.TopicName) {
			continue
		}
		// The mark is stored after the share is closed, so it is read first.
		moved := tables.IsMoved(t.TopicName)
		if s, exists := tables.OwnShare(t.TopicName); exists {
			shares[t.TopicName] = ownShare{s, moved}
		}
	}
	return shares
}

// ownShare is a share of this cluster. moved is metadata.Topic.Moved.
type ownShare struct {
	command.Share
	moved bool
}

// guestFlag is a bit of a topic's system flags that RocketMQ does not use. It marks the shares that this cluster has
// registered, so that they can be told from the shares of a rival under the same broker name.
const guestFlag = 1 << 30

// offer divides this cluster's topics into those that a name server gets and those that it does not get.
type offer struct {
	topics   map[string]command.TopicConfig
	withheld []string
	// namesakes are withheld because the host has topics of the same names, which were not moved.
	namesakes []string
	// onRival are offered, and a rival has them too. It may have created them for producers with an outdated route.
	onRival []string
	// expectsHost says that some topics are withheld only until the host's brokers have registered.
	expectsHost bool
}

// offer chooses the topics for the name server. isNew says that the name server may have just started.
func (l *link) offer(shares map[string]ownShare, isNew bool) offer {
	o := offer{topics: map[string]command.TopicConfig{}}
	offsetTopics := sync.OnceValue(l.g.cfg.Tables.OffsetTopics)
	mayShow := func(topic string) bool {
		s, exists := shares[topic]
		r := l.routes.get(topic)
		return exists && (s.moved || r.hasGuest || len(r.brokers) == 0)
	}
	readsHere := func(group string) bool {
		return slices.ContainsFunc(offsetTopics()[group], func(topic string) bool {
			return !record.OfGroup(topic) && mayShow(topic)
		})
	}
	for topic, s := range shares {
		r := l.routes.get(topic)
		ofApplication := !record.OfGroup(topic) && !l.g.cfg.Tables.IsSystemTopic(topic)
		switch {
		case l.usesSubstitute() && (topic == l.g.cfg.ClusterName || topic == l.g.cfg.BrokerName):
			// Tools must find only the rival by these topics.
		case !mayShow(topic) && !slices.ContainsFunc(groupsOf(topic), readsHere):
			o.withheld = append(o.withheld, topic)
			if ofApplication && s.State == command.ShareOpen {
				o.namesakes = append(o.namesakes, topic)
			}
		case isNew && !r.hasGuest && len(r.shares) == 0 && len(r.brokers) > 0:
			// Clients keep their route while a name server has none, but they would believe half a route.
			o.withheld = append(o.withheld, topic)
			o.expectsHost = true
		default:
			o.topics[topic] = command.TopicConfig{
				TopicName:      topic,
				ReadQueueNums:  s.Read,
				WriteQueueNums: s.Write,
				Perm:           s.Perm,
				TopicSysFlag:   s.SysFlag | guestFlag,
			}
			if ofApplication && slices.Contains(r.brokers, l.g.cfg.BrokerName) {
				o.onRival = append(o.onRival, topic)
			}
		}
	}
	if l.usesSubstitute() {
		for _, name := range []string{l.identity.cluster, l.identity.broker} { // as in ownNames
			o.topics[name] = messaging.NewTopic(name, 1)
		}
	}
	return o
}

// groupsOf names the consumer groups whose retries or dead letters a topic may hold.
func groupsOf(topic string) (groups []string) {
	if group, ok := strings.CutPrefix(topic, record.DLQPrefix); ok {
		return []string{group}
	}
	for group := range record.RetryGroups(topic) {
		groups = append(groups, group)
	}
	return groups
}

// termBase makes the state versions of this cluster negative. RocketMQ 5 prefers the higher state version, so a newer
// leader replaces a former leader, but never a master of the host that has the same names.
const termBase = -1 << 40

// ownEntry has topics only for the leader. Followers register so that the shares stay in the routes during an election.
func (l *link) ownEntry(role Role, o offer) entry {
	e := entry{untouched: o.withheld, recent: l.recent}
	e.BrokerRegistration = remoting.BrokerRegistration{
		ClusterName: l.identity.cluster,
		BrokerName:  l.identity.broker,
		Address:     l.g.cfg.Address,
		BrokerID:    role.BrokerID,
		Term:        termBase + int64(role.Term),
	}
	if role.BrokerID == 0 {
		e.Topics = o.topics
	}
	return e
}

// standbyEntry has the topics that take sends only in this cluster. Beside another open share, a standby name would
// break Same-Queue, and producers retry at that share anyway.
func (l *link) standbyEntry(name route.Broker, o offer) entry {
	topics := map[string]command.TopicConfig{}
	for _, own := range []string{name.Name, name.Cluster} { // RocketMQ's proxy finds a broker by these routes.
		topics[own] = messaging.NewTopic(own, 1)
	}
	for topic, t := range o.topics {
		if len(l.routes.get(topic).brokersWith(metadata.PermWrite)) == 0 && l.g.cfg.HasStandby(topic) {
			t.Perm = metadata.PermWrite
			t.ReadQueueNums = 0
			topics[topic] = t
		}
	}
	e := entry{recent: l.recent}
	e.BrokerRegistration = remoting.BrokerRegistration{
		ClusterName: name.Cluster,
		BrokerName:  name.Name,
		Address:     name.Addrs[0],
		Topics:      topics,
	}
	return e
}
