package broker

import (
	"strconv"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/transport"
	"raftmq/transport/answer"
	"raftmq/transport/remoting"
)

const propertyPushReplyTime = "PUSH_REPLY_TIME"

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
	resp.Set("queueId", strconv.Itoa(int(m.QueueID)))
	resp.Set(messaging.PropertyTraceSwitch, "true")
	resp.Set(messaging.PropertyRegion, messaging.Region)
	stored := func(at command.Result, err error) {
		resp.Set("msgId", "0")
		if err == nil {
			resp.Set("msgId", string(b.idsFor(r, record.AppendMessageID(nil, b.svc.StoreHost, at.PhyOffset))))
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
	early := b.untilGatewaysReturn() > 0
	code := b.calls.PushReply(client, &push, m.Body)
	if early && code == remoting.ResponseConsumerNotOnline { // A gateway may be about to register the producer.
		b.sleep(b.untilGatewaysReturn())
		code = b.calls.PushReply(client, &push, m.Body)
	}
	switch code {
	case remoting.ResponseSuccess:
		return ""
	case remoting.ResponseConsumerNotOnline:
		return "push reply message fail, channel of <" + client + "> not found."
	}
	return "push reply message to " + client + "fail."
}
