package broker

import (
	"errors"
	"time"

	"raftmq/fsm/queues"
	"raftmq/fsm/resets"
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
		if !r.OneWay || h.Decode(cmd) == nil && (h.CommitOffset >= 0 || h.CommitOffset == resets.Placeholder) {
			next(r, cmd)
		}
	}
}

// updateConsumerOffset serves UPDATE_CONSUMER_OFFSET (ConsumerManageProcessor) on the leader. Negative
// offsets are answered and ignored, as Go clients send -1 after a start that found none.
func (b *Broker) updateConsumerOffset(r transport.Responder, cmd *remoting.Command) {
	var h remoting.UpdateConsumerOffsetHeader
	if err := h.Decode(cmd); err != nil {
		answer.BadRequest(r, err)
		return
	}
	consumer := b.committer(r.Conn, cmd, h.QueueID)
	switch err := b.checkCommit(consumer, h.CommitOffset); {
	case err != nil:
		answer.ResultWithExt(r, err)
	case h.CommitOffset == resets.Placeholder:
		b.finishReminder(r, consumer)
	case h.CommitOffset < 0:
		answer.EmptyExt(r, remoting.ResponseSuccess, "")
	case r.OneWay:
		b.svc.Offsets.Commit(cmd.Get("consumerGroup"), cmd.Get("topic"), h.QueueID, h.CommitOffset, nil)
	case consumer.ByOperator && b.movesReset(consumer, h.CommitOffset):
		b.moveReset(r, consumer, h.CommitOffset)
	default:
		done := func(err error) { answer.ResultWithExt(r, err) }
		commit := b.svc.Offsets.Commit
		// A tool's commit replaces a pending reset. But while members read the topic, the reset must go on ignoring
		// their old commits, and they would overwrite the tool's offset anyway.
		if consumer.ByOperator && !b.membersRead(consumer.Group, consumer.Topic) {
			commit = b.svc.Offsets.Set
		}
		gathered := commit(cmd.Get("consumerGroup"), cmd.Get("topic"), h.QueueID, h.CommitOffset, done)
		if gathered && leader.Forwarded(cmd) {
			b.svc.Offsets.HurryCommits() // the follower holds the queue's next requests until this one is answered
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
	if owned := cmd.Clone(); b.svc.Offsets.AfterCommits(h.ConsumerGroup, h.Topic, h.QueueID, func(error) {
		b.leader.Only(closeConnection, b.queryConsumerOffset)(r, owned)
	}) {
		return
	}
	read := b.prefetch.Before(b.leader.Reads(closeConnection, b.consumerOffset))
	if !b.beginsAmongOthers(&h) {
		read(r, cmd)
	} else if owned, group, topic := cmd.Clone(), h.ConsumerGroup, h.Topic; !b.leader.Go(func() {
		for i := 0; i < heartbeatLooks && b.cfg.Clients.FromWhere(group) == ""; i++ {
			b.sleep(heartbeatPause)
		}
		b.svc.Offsets.RefreshStart(r.Conn.Context(), group, topic)
		read(r, owned)
	}) {
		read(r, cmd)
	}
}

// A query waits for a heartbeat for a second at most, since a tool sends none.
const heartbeatLooks, heartbeatPause = 50, 20 * time.Millisecond

// beginsAmongOthers reports whether the answer depends on other broker groups, and on where a consumer wants to begin.
// A consumer's heartbeat to one broker group makes it rebalance, before the heartbeat has reached the next group.
func (b *Broker) beginsAmongOthers(h *remoting.QueryConsumerOffsetHeader) bool {
	if !b.cfg.Tables.Directory().Several() || !h.SetZeroIfNotFound || !b.leader.Leads() {
		return false
	}
	_, known := b.cfg.Tables.ConsumerOffset(h.ConsumerGroup, h.Topic, h.QueueID)
	return !known
}

var fromWhere = map[string]queues.From{
	remoting.ConsumeFromLastOffset: queues.FromLast,
	remoting.ConsumeFromTimestamp:  queues.FromTime,
}

func (b *Broker) consumerOffset(cmd *remoting.Command) func(transport.Responder) {
	var h remoting.QueryConsumerOffsetHeader
	if err := h.Decode(cmd); err != nil {
		return func(r transport.Responder) { answer.BadRequest(r, err) }
	}
	offset, ok := b.cfg.Tables.ConsumerOffset(h.ConsumerGroup, h.Topic, h.QueueID)
	if !ok && h.SetZeroIfNotFound {
		var err error
		from := fromWhere[b.cfg.Clients.FromWhere(h.ConsumerGroup)]
		offset, ok, err = b.svc.Queues.PullStart(h.ConsumerGroup, h.Topic, h.QueueID, from)
		if errors.Is(err, queues.ErrFetching) {
			return leader.Drop(cmd)
		} else if err != nil {
			return closeConnection // any answer would let the client begin at the end
		}
		if ok {
			return b.tellOffset(cmd, offset)
		}
	}
	if !ok {
		return func(r transport.Responder) {
			answer.EmptyExt(r, remoting.ResponseQueryNotFound,
				"Not found, V3_0_6_SNAPSHOT maybe this group consumer boot first")
		}
	}
	return answerOffset(offset)
}
