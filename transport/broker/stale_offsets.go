package broker

import (
	"fmt"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/messaging"
	"raftmq/fsm/rollback"
	"raftmq/transport"
	"raftmq/transport/answer"
	"raftmq/transport/leader"
	"raftmq/transport/remoting"
)

// After a restore, clients may name offsets of messages that were lost. Package rollback decides which are stale.

func (b *Broker) consumerOf(conn *transport.Conn, group, topic []byte, queueID int32) rollback.Consumer {
	c := rollback.Consumer{
		Conn:       conn.Done(),
		Host:       conn.RemoteAddr().Addr(),
		Group:      group,
		Topic:      topic,
		QueueID:    queueID,
		Heartbeats: b.cfg.Clients,
		ConnID:     conn.ID(),
	}
	if b.svc.Rollback.Active() {
		_, _, c.Broadcasting = b.cfg.Clients.Lookup(group, topic)
	}
	return c
}

func (p *pull) consumer() rollback.Consumer {
	c := p.b.consumerOf(p.r.Conn, p.Group, p.Topic, p.QueueID)
	c.Sender = p.sender()
	if c.Sender != rollback.PlainPull || !p.b.svc.Rollback.Active() {
		return c
	}
	// A push consumer that sends its subscription and has consumed nothing is known only by its heartbeat.
	member, isMember := p.b.cfg.Clients.Member(string(p.Group), c.ConnID)
	c.MayBePush = !isMember
	if member.IsPushConsumer() {
		c.Sender = rollback.Push
	}
	return c
}

// sender tells the kinds of consumers apart. Only push consumers commit in a pull, or leave out their subscription.
func (p *pull) sender() rollback.Sender {
	switch flags := p.h.SysFlag; {
	case flags&remoting.PullFlagLitePull != 0:
		return rollback.LitePull
	case flags&remoting.PullFlagCommitOffset != 0, flags&remoting.PullFlagSubscription == 0:
		return rollback.Push
	}
	return rollback.PlainPull
}

// committer returns the sender of a commit. Consumers commit one-way, and tools wait for the response.
func (b *Broker) committer(conn *transport.Conn, cmd *remoting.Command, queueID int32) rollback.Consumer {
	c := b.consumerOf(conn, cmd.Get("consumerGroup"), cmd.Get("topic"), queueID)
	if !cmd.IsOneWay() && cmd.Get(remoting.BornHostField) == nil {
		c.Sender = rollback.Tool
	}
	c.ByOperator = b.isTool(c, cmd)
	c.Forwarded = leader.Forwarded(cmd)
	return c
}

// markOneWay adds the client's address to a one-way commit that will be forwarded. No forwarded request is one-way, so
// the leader recognizes a consumer's commit by that address.
func (b *Broker) markOneWay(next transport.Handler) transport.Handler {
	marked := withOrigin(b.leader, next)
	return func(r transport.Responder, cmd *remoting.Command) {
		if cmd.IsOneWay() {
			marked(r, cmd)
			return
		}
		next(r, cmd)
	}
}

// moveBack responds to a pull with a stale offset. A push consumer that commits lowers its offset only after
// PULL_OFFSET_MOVED. A broadcasting consumer must not get that code: it would drop the queue, and begin again at the
// offset in its file or at the end.
func (p *pull) moveBack(resume int64, commits bool) {
	span := p.b.svc.Span(string(p.Topic), p.QueueID)
	p.Next = resume
	p.Result.Status, p.Result.MinOffset, p.Result.MaxOffset = store.OffsetOverflowBadly, span.First, span.End
	p.Outcome = messaging.ReadAgain
	if commits {
		p.Outcome = messaging.OffsetMoved
		p.b.keepPlace(p.consumer(), resume)
	}
	p.answer(nil)
}

// checkCommit refuses the commit of a stale offset.
func (b *Broker) checkCommit(c rollback.Consumer, offset int64) error {
	resume, stale := b.svc.Rollback.Commit(c, offset)
	if !stale {
		return nil
	}
	if resume == rollback.Undecided {
		return &messaging.Error{Reason: messaging.ErrBusy}
	}
	b.keepPlace(c, resume)
	if ok, suppressed := b.staleCommits.Allow(b.svc.Now()); ok { // The sender of a one-way commit gets no response.
		b.logger.Info("a commit may have an offset of lost messages, and is refused; "+
			"see docs/operations/restore.md#consumers-after-a-restore", "client", c.Host,
			"consumer-group", string(c.Group), "topic", string(c.Topic), "queue", c.QueueID, "offset", offset,
			"suppressed", suppressed)
	}
	return answer.Refuse(remoting.ResponseSystemError, "offset %d may be from before the cluster was restored, so the "+
		"consumer group stays at offset %d; to skip messages, use raftmq group reset", offset, resume)
}

// awaitVerdict ends a pull whose offset cannot be judged without the bucket or the leader. The consumer repeats
// the same pull.
func (p *pull) awaitVerdict() {
	p.Keep()
	span := p.b.svc.Span(string(p.Topic), p.QueueID)
	p.Next, p.Result.MinOffset, p.Result.MaxOffset = p.Offset, span.First, span.End
	p.deferToLeader(messaging.BehindWait)
}

// keepPlace gives an offset to a consumer group that began after the restore point. Otherwise it would count as new at
// its next start, and could begin at the end.
func (b *Broker) keepPlace(c rollback.Consumer, resume int64) {
	_, has := b.cfg.Tables.ConsumerOffset(string(c.Group), string(c.Topic), c.QueueID)
	if !has && b.leader.Leads() {
		b.svc.Offsets.Commit(c.Group, c.Topic, c.QueueID, resume, nil)
	}
}

// noteQuery wraps the handler of a request for a consumer group's stored offset.
func (b *Broker) noteQuery(next transport.Handler) transport.Handler {
	return func(r transport.Responder, cmd *remoting.Command) {
		var h remoting.QueueHeader
		if !leader.Forwarded(cmd) && h.Decode(cmd) == nil {
			b.svc.Rollback.AskedForStored(b.consumerOf(r.Conn, cmd.Get("consumerGroup"), cmd.Get("topic"), h.QueueID))
		}
		next(r, cmd)
	}
}

// lookup returns the handler of a request for an offset of a queue. A follower notes the leader's response.
func (b *Broker) lookup(read leader.Reader) transport.Handler {
	return b.leader.ObservedReads(b.leader.Refuse, read, func(r transport.Responder, cmd, resp *remoting.Command) {
		var told remoting.OffsetResponse
		if resp.Code == remoting.ResponseSuccess && told.Decode(resp) == nil {
			b.noteLookup(r.Conn, cmd, told.Offset)
		}
	})
}

// tellOffset returns what responds to a lookup on the leader.
func (b *Broker) tellOffset(cmd *remoting.Command, offset int64) func(transport.Responder) {
	return func(r transport.Responder) {
		b.noteLookup(r.Conn, cmd, offset)
		replyOffset(r, offset)
	}
}

func (b *Broker) noteLookup(from *transport.Conn, cmd *remoting.Command, offset int64) {
	var h remoting.QueueHeader
	if leader.Forwarded(cmd) || h.Decode(cmd) != nil { // A node's connection carries the requests of many clients.
		return
	}
	conn := from.Done()
	switch cmd.Code {
	case remoting.RequestGetMinOffset:
		b.svc.Rollback.ToldFirst(conn, h.Topic, h.QueueID)
	case remoting.RequestGetMaxOffset:
		b.svc.Rollback.ToldEnd(conn, h.Topic, h.QueueID, offset)
	default:
		b.svc.Rollback.Told(conn, h.Topic, h.QueueID, offset)
	}
}

// checkSameMessage refuses a request that names a lost message by a physical offset which another message has now.
func (b *Broker) checkSameMessage(id string, phyOffset int64, properties []byte) error {
	position, rolledBack := b.svc.Rollback.Position()
	if !rolledBack || phyOffset < position || id == "" {
		return nil
	}
	if stored, ok := record.Property(properties, record.PropertyUniqKey); ok && string(stored) != id {
		return fmt.Errorf("message %.64s was lost in a restore of the cluster, and another message has its offset", id)
	}
	return nil
}
