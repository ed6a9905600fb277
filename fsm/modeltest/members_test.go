package modeltest

import (
	"net/netip"
	"strconv"

	"raftmq/fsm/messaging"
	"raftmq/membership/clients"
)

// connection numbers the consumers of a program.
type connection uint64

// ID implements clients.Conn.
func (c connection) ID() uint64 { return uint64(c) }

// RemoteAddr implements clients.Conn.
func (c connection) RemoteAddr() netip.AddrPort {
	return netip.AddrPortFrom(producer.Addr(), uint16(c))
}

func (w *world) newConnection() connection {
	w.connections++
	return w.connections
}

// announce is the heartbeat of a push consumer.
func (b *brokerGroup) announce(conn connection, group string, topics map[string]subscription) {
	member := clients.Consumer{Group: group}
	for topic, s := range topics {
		member.Subscriptions = append(member.Subscriptions, &clients.Subscription{
			Topic:     topic,
			SubString: s.tag,
			Version:   s.version,
			Match:     b.filter(s.tag).Tags,
		})
	}
	client := clients.Client{Conn: conn, ID: strconv.Itoa(int(conn))}
	b.members.Heartbeat(clients.Heartbeat{Client: client, Consumers: []clients.Consumer{member}})
}

// subscribe returns a subscription whose version is higher than all earlier versions, as with stock clients.
func (w *world) subscribe(tag string) subscription {
	w.subscriptions++
	return subscription{tag: tag, version: w.subscriptions}
}

// announcedFilter is the filter of a push consumer's pull, which names none itself.
func (b *brokerGroup) announcedFilter(conn connection, group, topic string) messaging.Filter {
	s, _, _ := b.members.LookupFor(conn.ID(), []byte(group), []byte(topic))
	if s == nil {
		violate("refusal", "a member of %s has lost its subscription to %s", group, topic)
	}
	return messaging.Filter{Tags: s.Match}
}

// visit lets a consumer with a filter of its own join a consumer group. It gets no queue, so the other members are owed
// all that they were owed before, whether it stays or leaves.
func (w *world) visit(s step) {
	group, conn := s[1], w.newConnection()
	w.note("visitor", s[1:])
	for _, b := range w.cluster {
		b.announce(conn, group, map[string]subscription{s[2]: w.subscribe(s[3])})
		switch s[4] {
		case "unregisters":
			b.members.Unregister(conn.ID(), "", group)
		case "vanishes":
			b.members.CloseConn(conn.ID())
		}
	}
}
