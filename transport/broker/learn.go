package broker

import (
	"fmt"

	"raftmq/fsm/messaging"
	"raftmq/transport"
	"raftmq/transport/leader"
	"raftmq/transport/remoting"
)

// Go clients' first heartbeat may come half a minute after their first message, so this node also
// learns about connections from the messages that they send.

// learnRequester registers the connection of a request as the one to which its reply goes. Retried
// messages and those that another node has forwarded do not come from the requester's own
// connection. It refuses a request whose client id another user has connected.
func (b *Broker) learnRequester(r transport.Responder, cmd *remoting.Command, address []byte) error {
	if leader.Forwarded(cmd) {
		return nil
	}
	c := b.clientOf(r, cmd, "")
	client, tag := splitReplyAddress(address)
	if len(tag) > 0 && !b.receivesReply(c.User, tag) {
		return nil // a consumer sends another user's request on
	}
	if b.cfg.Groups.LearnRequester(client, c) {
		b.dropIfClosed(r.Conn)
		return nil
	}
	if b.cfg.Access.Enforces() {
		if holder, ok := b.cfg.Groups.Requester(string(client)); ok && holder.User != c.User {
			return fmt.Errorf("access control: the reply would go to client %s, which another user has connected",
				client)
		}
	}
	return nil
}

// learnProducer registers the connection of a half message as one that can be asked about the
// group's transactions.
func (b *Broker) learnProducer(r transport.Responder, cmd *remoting.Command, name []byte) {
	if len(name) == 0 || leader.Forwarded(cmd) {
		return
	}
	c := b.clientOf(r, cmd, r.Conn.RemoteAddr().String())
	if b.cfg.Groups.LearnProducer(name, c) {
		b.dropIfClosed(r.Conn)
	}
}

// learnSender does both for a write that is forwarded: only this node has the client's connection.
func (b *Broker) learnSender(r transport.Responder, cmd *remoting.Command) {
	var h remoting.SendHeader
	if h.Decode(cmd) != nil {
		return // the leader will answer what is wrong
	}
	replyTo, group := messaging.Sender(h.Topic, h.Properties)
	if len(replyTo) > 0 {
		_ = b.learnRequester(r, cmd, replyTo) // the write has been forwarded already
	}
	b.learnProducer(r, cmd, group)
}
