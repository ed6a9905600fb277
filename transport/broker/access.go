package broker

import (
	"raftmq/commitlog/record"
	"raftmq/fsm/messaging"
	"raftmq/membership/clients"
	"raftmq/transport"
	"raftmq/transport/auth"
	"raftmq/transport/remoting"
)

// placeOf says for access control where a stored message belongs.
func placeOf(rec []byte) auth.Message {
	v := record.View(rec)
	m := auth.Message{Topic: v.Topic()}
	if auth.HoldsCopies(m.Topic) {
		m.Real, _ = record.Property(v.Properties(), record.PropertyRealTopic)
		m.First, _ = record.Property(v.Properties(), record.PropertyRetryTopic)
	}
	return m
}

// permission checks whether the user of a request may do something with a stored message that the request names.
func (b *Broker) permission(cmd *remoting.Command, do auth.Action) messaging.Permission {
	return func(v record.View) error { return b.cfg.Access.May(cmd, do, placeOf(v)) }
}

// revocations ends what users have under way when they lose the right to it.
type revocations struct{ before, last uint64 } // versions of access control at the last two looks

// look is called once a second. It acts twice after a change, since a heartbeat that was checked before the change may
// be registered after the first look.
func (r *revocations) look(b *Broker) {
	version := b.cfg.Access.Version()
	changed := version != r.before
	r.before, r.last = r.last, version
	if !changed {
		return
	}
	b.cfg.Access.CloseRevoked()
	b.cfg.Groups.DropConsumers(func(name string, topics []string, c clients.Client) bool {
		return !b.cfg.Access.Consumes(c.User, c.Conn.RemoteAddr().Addr(), name, topics)
	})
}

// clientOf is the sender of a request as a member of groups.
func (b *Broker) clientOf(r transport.Responder, cmd *remoting.Command, id string) clients.Client {
	c := clients.Client{Conn: r.Conn, ID: id, Language: cmd.Language, Version: r.Version}
	c.User, c.Limit = b.cfg.Access.Member(cmd, r.Conn)
	return c
}

// reaches reports whether a message may be sent to a client that has not asked for it.
func (b *Broker) reaches(c clients.Client, do auth.Action, m auth.Message) bool {
	conn, ok := c.Conn.(*transport.Conn)
	return !ok || b.cfg.Access.Reaches(conn, do, m)
}

// signedIn reports whether a client's user and secret are still valid.
func (b *Broker) signedIn(c clients.Client) bool {
	conn, ok := c.Conn.(*transport.Conn)
	return !ok || b.cfg.Access.SignedIn(conn)
}
