package broker

import (
	"strings"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/transport"
	"raftmq/transport/answer"
	"raftmq/transport/leader"
	"raftmq/transport/remoting"
)

// replyOffset answers with an offset.
func replyOffset(r transport.Responder, offset int64) {
	resp := remoting.Command{}
	(&remoting.OffsetResponse{Offset: offset}).Encode(&resp)
	r.Reply(&resp)
}

func answerOffset(offset int64) func(transport.Responder) {
	return func(r transport.Responder) { replyOffset(r, offset) }
}

// offsetName names the consumer offset that a commit or a query is for.
func offsetName(cmd *remoting.Command) string {
	return cmd.GetString("topic") + "@" + cmd.GetString("consumerGroup") + "@" + cmd.GetString("queueId")
}

// dropIgnoredCommits drops one-way commits that the leader would ignore, so that none replaces a
// valid one that waits to be forwarded.
func dropIgnoredCommits(next transport.Handler) transport.Handler {
	return func(r transport.Responder, cmd *remoting.Command) {
		var h remoting.UpdateConsumerOffsetHeader
		if !r.OneWay || h.Decode(cmd) == nil && h.CommitOffset >= 0 {
			next(r, cmd)
		}
	}
}

// updateConsumerOffset serves UPDATE_CONSUMER_OFFSET (ConsumerManageProcessor) on the leader. Negative
// offsets are answered and ignored, as Go clients send -1 after a start that found none.
func (b *Broker) updateConsumerOffset(r transport.Responder, cmd *remoting.Command) {
	var h remoting.UpdateConsumerOffsetHeader
	switch err := h.Decode(cmd); {
	case err != nil:
		answer.BadRequest(r, err)
	case h.CommitOffset < 0:
		answer.EmptyExt(r, remoting.ResponseSuccess, "")
	case r.OneWay:
		b.gather.add(cmd.Get("consumerGroup"), cmd.Get("topic"), h.QueueID, h.CommitOffset, nil)
	default:
		gathered := b.gather.add(cmd.Get("consumerGroup"), cmd.Get("topic"), h.QueueID, h.CommitOffset, &r)
		if gathered && leader.Forwarded(cmd) {
			signal(b.gather.soon) // the follower holds the queue's next requests until this one is answered
		}
	}
}

// queryConsumerOffset serves QUERY_CONSUMER_OFFSET (ConsumerManageProcessor) on the leader. It
// waits first until offsets that this leader has gathered are applied.
func (b *Broker) queryConsumerOffset(r transport.Responder, cmd *remoting.Command) {
	var h remoting.QueryConsumerOffsetHeader
	if err := h.Decode(cmd); err != nil {
		answer.BadRequest(r, err)
		return
	}
	if owned := cmd.Clone(); b.gather.settled(h.ConsumerGroup, h.Topic, h.QueueID, func(error) {
		b.leader.Only(closeConnection, b.queryConsumerOffset)(r, owned)
	}) {
		return
	}
	b.leader.Reads(closeConnection, b.consumerOffset)(r, cmd)
}

func (b *Broker) consumerOffset(cmd *remoting.Command) func(transport.Responder) {
	var h remoting.QueryConsumerOffsetHeader
	if err := h.Decode(cmd); err != nil {
		return func(r transport.Responder) { answer.BadRequest(r, err) }
	}
	offset, ok := b.cfg.Tables.ConsumerOffset(h.ConsumerGroup, h.Topic, h.QueueID)
	if !ok && h.SetZeroIfNotFound {
		offset, ok = b.youngQueue(h.ConsumerGroup, h.Topic, h.QueueID)
	}
	if !ok {
		return func(r transport.Responder) {
			answer.EmptyExt(r, remoting.ResponseQueryNotFound,
				"Not found, V3_0_6_SNAPSHOT maybe this group consumer boot first")
		}
	}
	return answerOffset(offset)
}

// beginsAtTime reports whether a group that has no offset begins at a time
// (CONSUME_FROM_TIMESTAMP). Its clients search for the offset of that time when none is stored. In
// a retry topic they would then begin at the end, and skip messages.
func (b *Broker) beginsAtTime(group, topic string) bool {
	return b.cfg.Groups.FromWhere(group) == remoting.ConsumeFromTimestamp &&
		!strings.HasPrefix(topic, record.RetryPrefix)
}

// youngQueue is where a new group begins in a queue of which nothing has been removed yet and
// whose first record is still in memory: at its start, unless it begins at a time.
func (b *Broker) youngQueue(group, topic string, queueID int32) (int64, bool) {
	floor := b.cfg.Tables.QueueFloor([]byte(topic), queueID)
	first, next := b.bounds(topic, queueID)
	if first > floor {
		return 0, false
	}
	if first >= next {
		return first, true
	}
	if b.beginsAtTime(group, topic) {
		return 0, false
	}
	req := store.GetRequest{Topic: []byte(topic), QueueID: queueID, Offset: first, MaxMsgs: 1, MinFloor: floor}
	var res store.GetResult
	b.cfg.Store.Get(&req, &res)
	defer res.Release()
	if res.Status != store.Found || len(res.Buffers) == 0 {
		return 0, false
	}
	return first, b.cfg.Store.Hot(record.View(res.Buffers[0]).PhyOffset())
}
