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
		Conn:    conn.Done(),
		Host:    conn.RemoteAddr().Addr(),
		Group:   group,
		Topic:   topic,
		QueueID: queueID,
	}
	if _, rolledBack := b.svc.Rollback.Position(); rolledBack {
		_, _, c.Broadcasting = b.cfg.Clients.Lookup(group, topic)
	}
	return c
}

func (p *pull) consumer() rollback.Consumer {
	return p.b.consumerOf(p.r.Conn, p.Group, p.Topic, p.QueueID)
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
	b.keepPlace(c, resume)
	return answer.Refuse(remoting.ResponseSystemError, "offset %d may be from before the cluster was restored, so the "+
		"consumer group stays at offset %d; to skip messages, use raftmq group reset", offset, resume)
}

// keepPlace gives an offset to a consumer group that began after the restore point. Otherwise it would count as new at
// its next start, and could begin at the end.
func (b *Broker) keepPlace(c rollback.Consumer, resume int64) {
	_, has := b.cfg.Tables.ConsumerOffset(string(c.Group), string(c.Topic), c.QueueID)
	if !has && b.leader.Leads() {
		b.svc.Offsets.Commit(c.Group, c.Topic, c.QueueID, resume, nil)
	}
}

// noteLookup wraps the handler of a request for an offset of a queue.
func (b *Broker) noteLookup(next transport.Handler) transport.Handler {
	return func(r transport.Responder, cmd *remoting.Command) {
		if _, rolledBack := b.svc.Rollback.Position(); rolledBack && !leader.Forwarded(cmd) {
			b.lookedUp(r.Conn, cmd)
		}
		next(r, cmd)
	}
}

// lookedUp ignores errors, which the request's handler reports.
func (b *Broker) lookedUp(conn *transport.Conn, cmd *remoting.Command) {
	var h remoting.QueueHeader
	if h.Decode(cmd) != nil {
		return
	}
	switch cmd.Code {
	case remoting.RequestGetMinOffset:
		b.svc.Rollback.AskedForFirst(conn.Done(), h.Topic, h.QueueID)
	case remoting.RequestGetMaxOffset:
		b.svc.Rollback.AskedForEnd(conn.Done(), h.Topic, h.QueueID)
	case remoting.RequestSearchOffsetByTimestamp:
		var search remoting.SearchOffsetHeader
		if search.Decode(cmd) != nil {
			return
		}
		if offset, err := b.offsetAt(&search); err == nil {
			b.svc.Rollback.LookedUp(conn.Done(), h.Topic, h.QueueID, offset)
		}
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
