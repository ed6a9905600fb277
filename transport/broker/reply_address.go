package broker

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"

	"raftmq/commitlog/record"
	"raftmq/fsm/messaging"
	"raftmq/transport"
	"raftmq/transport/auth"
	"raftmq/transport/remoting"
)

// A request names a client id in REPLY_TO_CLIENT, and its consumer copies that into the reply. Any client can claim
// any id. So the node that gets a signed request from a client appends a tag of the user:
//
//	10.0.0.7@app#raftmq-user:9f86d081884c7d659a2feaa0c55ad015
//
// and nodes that enforce access control deliver a reply only to connections of the user of its tag. The message carries
// the tag, so it holds on every node, after a change of leader and after a reconnect. The correlation id would not do:
// every consumer of the topic can read it, and send a request of its own with it.

const userTagPrefix = "#raftmq-user:"

// userTag has the same length for all names. It is no secret: naming another user's only gives a reply away.
func userTag(user string) string {
	sum := sha256.Sum256([]byte(user))
	return hex.EncodeToString(sum[:16])
}

// splitReplyAddress splits a value of REPLY_TO_CLIENT. tag is empty if it has none.
func splitReplyAddress(address []byte) (client, tag []byte) {
	client, tag, _ = bytes.Cut(address, []byte(userTagPrefix))
	return client, tag
}

// receivesReply reports whether a user's connections may get a reply with a tag. A reply without one answers no request
// of a user.
func (b *Broker) receivesReply(user string, tag []byte) bool {
	return !b.cfg.Access.Enforces() || string(tag) == userTag(user)
}

// tagRequests returns a handler of sends that tags requests before next stores or forwards them.
func (b *Broker) tagRequests(next transport.Handler) transport.Handler {
	return func(r transport.Responder, cmd *remoting.Command) {
		if user := b.cfg.Access.UserOf(r.Conn); user != "" && b.cfg.Access.Mode() != auth.Disabled {
			tagRequest(cmd, user)
		}
		next(r, cmd)
	}
}

// tagRequest appends a user's tag to the reply address of a send. An address that has a tag keeps it: a consumer may
// send a request on to another topic. A send without an address costs no allocation.
func tagRequest(cmd *remoting.Command, user string) {
	topic, properties := "b", "i"
	if cmd.Code == remoting.RequestSendMessage {
		topic, properties = "topic", "properties"
	}
	props := cmd.Get(properties)
	if !bytes.Contains(props, []byte(messaging.PropertyReplyTo)) || user == auth.NodeUser {
		return
	}
	replyTo, _ := messaging.Sender(cmd.Get(topic), props)
	client, tag := splitReplyAddress(replyTo)
	if len(client) == 0 || len(tag) > 0 {
		return
	}
	tagged := record.AppendPropertiesWithout(nil, props, messaging.PropertyReplyTo)
	tagged = record.AppendProperty(tagged, messaging.PropertyReplyTo, string(client)+userTagPrefix+userTag(user))
	cmd.Set(properties, string(tagged))
}
