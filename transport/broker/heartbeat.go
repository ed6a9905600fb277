package broker

import (
	"fmt"
	"slices"
	"strings"

	"raftmq/commitlog/record"
	"raftmq/fsm/messaging"
	"raftmq/membership/clients"
	"raftmq/transport"
	"raftmq/transport/answer"
	"raftmq/transport/leader"
	"raftmq/transport/remoting"
)

// subscription compiles a subscription from a heartbeat. The tag set counts when it is there, else
// the expression; the hash codes are computed here, as Go clients hash UTF-8 bytes.
func (b *Broker) subscription(s *remoting.SubscriptionData) *clients.Subscription {
	out := &clients.Subscription{
		Topic:          s.Topic,
		SubString:      s.SubString,
		ExpressionType: s.ExpressionType,
		Tags:           s.TagsSet,
		ClassFilter:    s.ClassFilterMode,
		Version:        s.SubVersion,
	}
	if messaging.IsSQL(s.ExpressionType) {
		f, err := b.svc.Compile([]byte(s.ExpressionType), []byte(s.SubString))
		out.MatchProperties, out.Unreadable = f.Properties, err != nil
		return out
	}
	if s.ClassFilterMode || !messaging.IsTag(s.ExpressionType) || s.SubString == "" || s.SubString == "*" {
		return out
	}
	tags := s.TagsSet
	if len(tags) == 0 {
		for tag := range strings.SplitSeq(s.SubString, "||") {
			if tag = strings.TrimSpace(tag); tag != "" {
				tags = append(tags, tag)
			}
		}
	}
	for _, tag := range tags {
		out.Codes = append(out.Codes, record.JavaHash(tag))
	}
	if len(out.Codes) > 0 {
		out.Match = record.NewTagFilter(out.Codes).Match
	}
	return out
}

// heartbeat serves HEART_BEAT (RocketMQ ClientManageProcessor). The leader creates the subscription group
// and its retry topic by command, without waiting for it.
func (b *Broker) heartbeat(r transport.Responder, cmd *remoting.Command) {
	var in remoting.HeartbeatData
	if err := in.Decode(cmd.Body); err != nil {
		answer.BadRequest(r, err)
		return
	}
	h := clients.Heartbeat{Client: b.clientOf(r, cmd, in.ClientID)}
	for _, p := range in.ProducerDataSet {
		h.Producers = append(h.Producers, p.GroupName)
	}
	for i := range in.ConsumerDataSet {
		c := &in.ConsumerDataSet[i]
		if b.readsHere(c) {
			b.svc.PrepareGroup(c.GroupName, c.UnitMode)
		} else {
			_, _ = b.svc.Group([]byte(c.GroupName)) // A group that may not be created is refused where it reads.
		}
		consumer := clients.Consumer{
			Group:     c.GroupName,
			Type:      c.ConsumeType,
			Model:     c.MessageModel,
			FromWhere: c.ConsumeFromWhere,
		}
		for j := range c.SubscriptionDataSet {
			consumer.Subscriptions = append(consumer.Subscriptions, b.subscription(&c.SubscriptionDataSet[j]))
		}
		h.Consumers = append(h.Consumers, consumer)
	}
	if !b.cfg.Clients.Heartbeat(h) {
		r.ReplyError(remoting.ResponseNoPermission, b.cfg.Access.OverLimit(h.Client.User,
			fmt.Sprintf("%d MiB for its clients' groups and subscriptions", h.Client.Limit>>20)))
		return
	}
	b.recordBroadcasters(&h)
	if b.isRelayedGo(r.Conn, cmd.Language) {
		b.goConsumers.note(&h)
	}
	b.dropIfClosed(r.Conn)
	answer.Success(r)
}

// readsHere reports whether a consumer needs its retry topic in this broker group. Clients send heartbeats to all
// groups that they know, and an orderly consumer sends its dead letters to any group that has the retry topic.
func (b *Broker) readsHere(c *remoting.ConsumerData) bool {
	return !b.cfg.Tables.Directory().Several() && b.cfg.Guest == nil ||
		slices.ContainsFunc(c.SubscriptionDataSet, func(s remoting.SubscriptionData) bool {
			_, here := b.cfg.Tables.OwnShare(s.Topic)
			return here && !strings.HasPrefix(s.Topic, record.RetryPrefix)
		})
}

// dropIfClosed removes a connection that closed while it was being registered: OnClose has found nothing to remove.
func (b *Broker) dropIfClosed(c *transport.Conn) {
	select {
	case <-c.Done():
		b.cfg.Clients.CloseConn(c.ID())
	default:
	}
}

// unregister serves UNREGISTER_CLIENT.
func (b *Broker) unregister(r transport.Responder, cmd *remoting.Command) {
	var h remoting.UnregisterClientHeader
	if err := h.Decode(cmd); err != nil {
		answer.BadRequest(r, err)
		return
	}
	b.cfg.Clients.Unregister(r.Conn.ID(), h.ProducerGroup, h.ConsumerGroup)
	answer.EmptyExt(r, remoting.ResponseSuccess, "")
}

// checkClientConfig serves CHECK_CLIENT_CONFIG: may a consumer subscribe with this expression?
func (b *Broker) checkClientConfig(r transport.Responder, cmd *remoting.Command) {
	var in remoting.CheckClientConfig
	if err := in.Decode(cmd.Body); err != nil {
		answer.BadRequest(r, err)
		return
	}
	var err error
	if s := &in.SubscriptionData; !messaging.IsTag(s.ExpressionType) {
		_, err = b.svc.Compile([]byte(s.ExpressionType), []byte(s.SubString))
	}
	answer.Result(r, err)
}

// A Go client's first heartbeat may come half a minute after its first message. So this node also learns about
// connections from the messages that they send, unless another node has forwarded those.

// learnRequester registers the connection of a request as the one to which its reply goes.
func (b *Broker) learnRequester(r transport.Responder, cmd *remoting.Command, address []byte) error {
	if leader.Forwarded(cmd) {
		return nil
	}
	defer b.dropIfClosed(r.Conn)
	return b.calls.LearnRequester(b.clientOf(r, cmd, ""), address)
}

// learnProducer registers the connection of a half message as one that can be asked about its group's transactions.
func (b *Broker) learnProducer(r transport.Responder, cmd *remoting.Command, group []byte) {
	if len(group) > 0 && !leader.Forwarded(cmd) &&
		b.cfg.Clients.LearnProducer(group, b.clientOf(r, cmd, r.Conn.RemoteAddr().String())) {
		b.dropIfClosed(r.Conn)
	}
}

// learnSender does both for a write that this node forwards, because only this node has the client's connection.
func (b *Broker) learnSender(r transport.Responder, cmd *remoting.Command) {
	var h remoting.SendHeader
	if h.Decode(cmd) != nil {
		return // the leader answers what is wrong
	}
	replyTo, group := messaging.Sender(h.Topic, h.Properties)
	if len(replyTo) > 0 {
		_ = b.learnRequester(r, cmd, replyTo) // the write has been forwarded already
	}
	b.learnProducer(r, cmd, group)
}
