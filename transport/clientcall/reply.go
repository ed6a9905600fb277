package clientcall

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"

	"raftmq/fsm/phrase"
	"raftmq/membership/clients"
	"raftmq/transport"
	"raftmq/transport/leader"
	"raftmq/transport/remoting"
)

// A request names a client id in REPLY_TO_CLIENT, and its consumer copies that into the reply. Any client can claim any
// id. So the node that gets a signed request from a client appends a tag of the user:
//
//	10.0.0.7@app#raftmq-user:9f86d081884c7d659a2feaa0c55ad015
//
// Nodes that enforce access control deliver a reply only to connections of the user of its tag. The message carries the
// tag, so it holds on every node, after a change of leader and after a reconnect. The correlation id would not do,
// because every consumer of the topic can read it and send a request of its own with it.

const userTagPrefix = "#raftmq-user:"

// userTag has the same length for all names. It is no secret: naming another user's tag only gives a reply away.
func userTag(user string) string {
	sum := sha256.Sum256([]byte(user))
	return hex.EncodeToString(sum[:16])
}

func splitReplyAddress(address []byte) (client, tag []byte) {
	client, tag, _ = bytes.Cut(address, []byte(userTagPrefix))
	return client, tag
}

// TagReplyAddress appends a user's tag to a reply address. It returns false for an empty address and for one that has a
// tag, because a consumer may send another user's request on to another topic.
func TagReplyAddress(address []byte, user string) (string, bool) {
	client, tag := splitReplyAddress(address)
	return string(client) + userTagPrefix + userTag(user), len(client) > 0 && len(tag) == 0
}

// receivesReply reports whether a user's connections may get a reply with a tag.
func (c *Calls) receivesReply(user string, tag []byte) bool {
	return !c.cfg.Access.Enforces() || string(tag) == userTag(user)
}

// LearnRequester registers the sender of a request as the client that gets the reply. It returns an error if another
// user has connected a client with that id.
func (c *Calls) LearnRequester(sender clients.Client, address []byte) error {
	client, tag := splitReplyAddress(address)
	ofOtherUser := len(tag) > 0 && !c.receivesReply(sender.User, tag) // a consumer sends a request on
	if ofOtherUser || c.cfg.Clients.LearnRequester(client, sender) || !c.cfg.Access.Enforces() {
		return nil
	}
	if holder, ok := c.cfg.Clients.Requester(string(client)); ok && holder.User != sender.User {
		return fmt.Errorf(phrase.AccessDenied+"the reply would go to client %s, which another user has connected",
			client)
	}
	return nil
}

// PushReply delivers a reply to the producer that waits for it, on any node. It returns the code of the producer's
// answer, or ResponseConsumerNotOnline if no node knows the producer.
func (c *Calls) PushReply(address string, h *remoting.PushReplyHeader, body []byte) (code int32) {
	push := &remoting.Command{Code: remoting.RequestPushReplyMessageToClient, Body: body}
	h.Encode(push)
	if code = c.pushReplyHere(address, push); code != remoting.ResponseConsumerNotOnline {
		return code
	}
	push.Code = remoting.RequestForwardReply
	push.Set(remoting.ForwardClientField, address)
	answers, _ := c.askThese(c.nodesOfRequester(address), askClient, push, true)
	for _, a := range answers {
		if code != remoting.ResponseSuccess && a.Code != remoting.ResponseConsumerNotOnline {
			code = a.Code
		}
	}
	return code
}

// nodesOfRequester returns the other nodes that may have a requester. With several broker groups that is only the first
// that says so: a producer is connected to each group that has one of its topics, and must get its reply once.
func (c *Calls) nodesOfRequester(address string) []string {
	if !c.cfg.Tables.Directory().Several() {
		return c.cfg.Nodes()
	}
	ask := wrap("", address, request(remoting.RequestPushReplyMessageToClient))
	answers, _ := c.askThese(append(c.cfg.Nodes(), c.cfg.OtherGroups()...), leader.Patience, ask, true)
	for _, a := range answers {
		if a.Code == remoting.ResponseSuccess {
			return []string{a.Addr}
		}
	}
	return nil
}

// requester returns this node's client that may get the reply to an address.
func (c *Calls) requester(address string) (_ clients.Client, _ Remoting, ok bool) {
	id, tag := splitReplyAddress([]byte(address))
	client, _ := c.cfg.Clients.Requester(string(id))
	conn, ok := client.Conn.(Remoting)
	return client, conn, ok && c.receivesReply(client.User, tag) && c.cfg.Access.SignedIn(conn.Signer())
}

func (c *Calls) pushReplyHere(address string, push *remoting.Command) (code int32) {
	client, conn, ok := c.requester(address)
	if !ok {
		return remoting.ResponseConsumerNotOnline
	}
	ctx, cancel := context.WithTimeout(c.cfg.Leader.Context(), askClient)
	defer cancel()
	resp, err := conn.Invoke(ctx, push)
	if err != nil {
		c.cfg.Logger.Debug("could not deliver a reply", "client", client.ID, "error", err)
		return remoting.ResponseSystemError
	}
	return resp.Code
}

// forwardReply serves RequestForwardReply: another node has a reply for a producer that may be connected to this one.
func (c *Calls) forwardReply(r transport.Responder, cmd *remoting.Command) {
	address, push := cmd.GetString(remoting.ForwardClientField), unwrap(cmd, remoting.RequestPushReplyMessageToClient)
	c.answerLater(r, func() *remoting.Command { return &remoting.Command{Code: c.pushReplyHere(address, push)} })
}
