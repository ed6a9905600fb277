package broker

import (
	"slices"

	"raftmq/commitlog/record"
	"raftmq/fsm/messaging"
	"raftmq/membership/clients"
	"raftmq/transport"
	"raftmq/transport/answer"
	"raftmq/transport/auth"
	"raftmq/transport/remoting"
)

// endTransaction serves END_TRANSACTION on the leader.
func (b *Broker) endTransaction(r transport.Responder, cmd *remoting.Command) {
	var h remoting.EndTransactionHeader
	if err := h.Decode(cmd); err != nil {
		answer.Result(r, err)
		return
	}
	if h.CommitOrRollback == remoting.TransactionNone {
		// The producer does not know the outcome yet and will be asked again. RocketMQ does not answer this.
		if h.FromTransactionCheck {
			b.cfg.TransactionUnknown(h.TranStateTableOffset)
		}
		answer.Success(r)
		return
	}
	commit := h.CommitOrRollback == remoting.TransactionCommit
	b.svc.EndTransaction(messaging.End{
		PhyOffset:   h.CommitLogOffset,
		QueueOffset: h.TranStateTableOffset,
		Group:       h.ProducerGroup,
		Commit:      commit,
		May: func(half *record.Message) error {
			return b.cfg.Access.May(cmd, auth.Pub, auth.Message{Topic: half.Topic})
		},
	}, func(err error) {
		if err == nil && !commit {
			r.Reply(&remoting.Command{Remark: answer.RemarkNoCode}) // as 4.9.4 does
			return
		}
		answer.Result(r, err)
	})
}

// resumeHalf serves RESUME_CHECK_HALF_MESSAGE on the leader.
func (b *Broker) resumeHalf(r transport.Responder, cmd *remoting.Command) {
	_, offset, err := record.ParseMessageID(cmd.GetString("msgId"))
	if err != nil {
		r.ReplyError(remoting.ResponseSystemError, answer.RemarkNotResumed)
		return
	}
	b.svc.ResumeHalf(offset, b.permission(cmd, auth.Update), func(err error) { answer.Result(r, err) })
}

// CheckTransaction asks one live producer of a half message's group for the state of its
// transaction (AbstractTransactionalMessageCheckListener.sendCheckMessage), whichever node that is
// connected to. It reports whether a producer was asked: also false when another node accepted the
// request and did not confirm in time that it was sent. It implements transaction.Checker.
func (b *Broker) CheckTransaction(half record.View, times int) bool {
	var m record.Message
	if _, err := record.Decode(half, &m); err != nil {
		b.logger.Error("half message is damaged on this node", "queue-offset", half.QueueOffset(), "error", err)
		return false
	}
	group, _ := record.Property(m.Properties, record.PropertyProducerGroup)
	topic, queueID, ok := record.RealQueue(m.Properties)
	unique, _ := record.Property(m.Properties, record.PropertyUniqKey)
	if !ok {
		return false
	}
	m.Topic, m.QueueID = topic, queueID
	m.Properties = record.WithCheckTimes(m.Properties, times)
	cmd := remoting.Command{Code: remoting.RequestCheckTransactionState, Body: record.Append(nil, &m)}
	msgID := record.AppendMessageID(nil, m.StoreHost, m.PhyOffset)
	(&remoting.CheckTransactionHeader{
		TranStateTableOffset: m.QueueOffset,
		CommitLogOffset:      m.PhyOffset,
		MsgID:                string(unique),
		TransactionID:        string(unique),
		OffsetMsgID:          string(msgID),
	}).Encode(&cmd)
	return tellOne(b.producersOf(string(group), topic), "", &cmd) ||
		b.tellProducerElsewhere(string(group), string(topic), &cmd)
}

// producersOf returns the producers of a group that may be asked about a half message of a topic. Any client can say in
// a heartbeat that it belongs to a group, so with access control its user must be allowed to publish to the topic.
func (b *Broker) producersOf(name string, topic []byte) []clients.Client {
	return slices.DeleteFunc(b.cfg.Groups.Producers(name), func(c clients.Client) bool {
		return !b.reaches(c, auth.Pub, auth.Message{Topic: topic})
	})
}

// relayCheck passes a transaction check of another node on to a producer of the group, and reports whether it did.
func (b *Broker) relayCheck(name, id string, check *remoting.Command) bool {
	var half record.Message
	if _, err := record.Decode(check.Body, &half); err != nil {
		return false
	}
	return tellOne(b.producersOf(name, half.Topic), id, check)
}
