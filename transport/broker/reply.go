package broker

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/membership/clients"
	"raftmq/transport"
	"raftmq/transport/answer"
	"raftmq/transport/remoting"
)

const propertyPushReplyTime = "PUSH_REPLY_TIME"

// askClient is how long a client may take to answer a request of the broker (RocketMQ Broker2Client.callClient).
const askClient = 10 * time.Second

// invoker is the part of a client's connection that requests to it need.
type invoker interface {
	Invoke(ctx context.Context, cmd *remoting.Command) (*remoting.Command, error)
}

// sendReply serves SEND_REPLY_MESSAGE and its v2 form (RocketMQ ReplyMessageProcessor) on any node:
// the waiting producer may be connected to any.
func (b *Broker) sendReply(r transport.Responder, cmd *remoting.Command) {
	owned := cmd.Clone()
	if !b.leader.Go(func() { b.reply(r, owned) }) {
		refuseSend(r, answer.Refuse(remoting.ResponseSystemBusy, answer.RemarkOverload))
	}
}

// reply hands a reply to the producer that waits for it, and then stores it. The stored reply is never consumed, so a
// node that cannot store it answers with the id 0, as RocketMQ does without storeReplyMessageEnable.
func (b *Broker) reply(r transport.Responder, cmd *remoting.Command) {
	s := b.sends.Get().(*send)
	defer s.free()
	err := s.decode(r, cmd)
	if err == nil {
		err = b.svc.ChooseQueue(&s.Send)
	}
	if err == nil && len(cmd.Body) > b.svc.MaxMessageSize {
		err = &messaging.Error{Reason: messaging.ErrTooLarge, Number: int64(b.svc.MaxMessageSize)}
	}
	if err != nil {
		refuseSend(r, err)
		return
	}
	m := &s.Message
	m.SysFlag, m.BornHost = m.SysFlag&^record.SysFlagTransaction, r.Conn.RemoteAddr()
	m.Properties = record.AppendPropertiesWithout(nil, m.Properties)
	resp := &remoting.Command{}
	if resp.Remark = b.pushReply(&s.h, m); resp.Remark != "" {
		resp.Code = remoting.ResponseSystemError
	}
	resp.Set("queueId", itoa(m.QueueID))
	resp.Set(messaging.PropertyTraceSwitch, "true")
	resp.Set(messaging.PropertyRegion, messaging.Region)
	stored := func(at command.Result, err error) {
		resp.Set("msgId", "0")
		if err == nil {
			resp.Set("msgId", string(record.AppendMessageID(nil, b.svc.StoreHost, at.PhyOffset)))
		}
		resp.Set("queueOffset", strconv.FormatInt(at.QueueOffset, 10))
		r.Reply(resp)
	}
	if len(m.Body) == 0 {
		stored(command.Result{}, messaging.ErrIllegalMessage)
		return
	}
	b.svc.StoreMessage(m, stored)
}

// pushReply delivers a reply and returns why that failed, "" if it did not.
func (b *Broker) pushReply(h *remoting.SendHeader, m *record.Message) (remark string) {
	to, ok := record.Property(m.Properties, messaging.PropertyReplyTo)
	if !ok {
		return "reply message properties[" + messaging.PropertyReplyTo + "] is null"
	}
	client, now := string(to), strconv.FormatInt(b.svc.Now().UnixMilli(), 10)
	push := remoting.PushReplyHeader{
		ProducerGroup:         string(h.ProducerGroup),
		Topic:                 string(h.Topic),
		DefaultTopic:          string(h.DefaultTopic),
		DefaultTopicQueueNums: h.DefaultTopicQueueNums,
		QueueID:               m.QueueID,
		SysFlag:               h.SysFlag,
		BornTimestamp:         h.BornTimestamp,
		Flag:                  h.Flag,
		Properties: string(record.AppendProperty(record.AppendPropertiesWithout(nil, m.Properties,
			propertyPushReplyTime), propertyPushReplyTime, now)),
		ReconsumeTimes: h.ReconsumeTimes,
		UnitMode:       h.UnitMode,
		BornHost:       m.BornHost.String(),
		StoreHost:      b.svc.StoreHost.String(),
		StoreTimestamp: b.svc.Now().UnixMilli(),
	}
	cmd := &remoting.Command{Code: remoting.RequestPushReplyMessageToClient, Body: m.Body}
	push.Encode(cmd)
	ctx, cancel := context.WithTimeout(b.ctx, askClient)
	defer cancel()
	code := b.pushReplyHere(ctx, client, cmd)
	if code == remoting.ResponseConsumerNotOnline {
		code = b.pushReplyElsewhere(ctx, client, cmd)
	}
	switch code {
	case remoting.ResponseSuccess:
		return ""
	case remoting.ResponseConsumerNotOnline:
		return "push reply message fail, channel of <" + client + "> not found."
	}
	return "push reply message to " + client + "fail."
}

// pushReplyHere hands a reply to a producer that is connected to this node: 206 if there is none with the id and the
// user of that address.
func (b *Broker) pushReplyHere(ctx context.Context, address string, cmd *remoting.Command) (code int32) {
	client, tag := splitReplyAddress([]byte(address))
	c, ok := b.cfg.Groups.Requester(string(client))
	if !ok || !b.receivesReply(c.User, tag) || !b.signedIn(c) {
		return remoting.ResponseConsumerNotOnline
	}
	resp, err := invokeClient(ctx, c, cmd)
	if err != nil {
		b.logger.Debug("could not deliver a reply", "client", c.ID, "error", err)
		return remoting.ResponseSystemError
	}
	return resp.Code
}

func invokeClient(ctx context.Context, c clients.Client, cmd *remoting.Command) (*remoting.Command, error) {
	conn, ok := c.Conn.(invoker)
	if !ok {
		return nil, fmt.Errorf("broker: client %s cannot be asked: %w", c.ID, transport.ErrConnClosed)
	}
	return conn.Invoke(ctx, cmd)
}

// pushReplyElsewhere asks all other nodes at once. 206: none of them knows the client.
func (b *Broker) pushReplyElsewhere(ctx context.Context, client string, push *remoting.Command) (code int32) {
	code = remoting.ResponseConsumerNotOnline
	for _, a := range b.askPeers(ctx, func() *remoting.Command {
		relay := &remoting.Command{
			Code: remoting.RequestRelayReply,
			Ext:  append([]remoting.Field{}, push.Ext...),
			Body: push.Body,
		}
		relay.Set(remoting.RelayClientField, client)
		return relay
	}, succeeded) {
		switch a.resp.Code {
		case remoting.ResponseSuccess:
			return a.resp.Code
		case remoting.ResponseConsumerNotOnline:
		default:
			code = a.resp.Code
		}
	}
	return code
}

// relayReply serves RequestRelayReply: another node has a reply for a producer that may be connected to this one.
func (b *Broker) relayReply(r transport.Responder, cmd *remoting.Command) {
	client := cmd.GetString(remoting.RelayClientField)
	push := carried(cmd, remoting.RequestPushReplyMessageToClient)
	if !b.leader.Go(func() {
		ctx, cancel := context.WithTimeout(b.ctx, askClient)
		defer cancel()
		r.ReplyError(b.pushReplyHere(ctx, client, push), "")
	}) {
		answer.Busy(r)
	}
}
