package broker

import (
	"raftmq/membership/clients"
	"raftmq/transport"
)

// OnlyBroadcasts reports whether the client on a connection reads a topic with broadcasting consumers and with no
// others. Consumers that divide queues among themselves must all get the same route. A client may ask for routes on
// another connection than it consumes on, and then all consumers on its host count.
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
