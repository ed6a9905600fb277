package broker

import (
	"raftmq/membership/clients"
	"raftmq/transport"
	"raftmq/transport/remoting"
)

// recordBroadcasters records the broadcasting subscriptions of an accepted heartbeat. Every client needs its queues to
// stay in routes: Java 4.x writes only its current queues to its offset file, and other clients may have no offset yet
// for an idle queue.
func (b *Broker) recordBroadcasters(h *clients.Heartbeat) {
	for _, c := range h.Consumers {
		if c.Model != remoting.Broadcasting {
			continue
		}
		var topics []string
		for _, s := range c.Subscriptions {
			topics = append(topics, s.Topic)
		}
		b.svc.RecordBroadcaster(c.Group, topics)
	}
}

// OnlyBroadcasts reports whether the client on a connection reads a topic with broadcasting consumers and with no
// others. Consumers that divide queues among themselves must all get the same route. A client may ask for routes on
// another connection than it consumes on, and then all consumers on its host count.
// Routes depend on this only below command.LevelBroadcasters, where they must equal those of older name servers.
func (b *Broker) OnlyBroadcasts(topic string, c *transport.Conn) bool {
	host := c.RemoteAddr().Addr()
	onConnection := func(m *clients.Client) bool { return m.Conn.ID() == c.ID() }
	onHost := func(m *clients.Client) bool { return m.Conn.RemoteAddr().Addr() == host }
	groups := b.cfg.Clients.GroupsOfTopic(topic)
	for _, isAsker := range []func(*clients.Client) bool{onConnection, onHost} {
		found := false
		for _, group := range groups {
			if !b.cfg.Clients.HasMember(group, isAsker) {
				continue
			}
			if _, _, broadcasting := b.cfg.Clients.Lookup([]byte(group), nil); !broadcasting {
				return false
			}
			found = true
		}
		if found {
			return true
		}
	}
	return false
}
