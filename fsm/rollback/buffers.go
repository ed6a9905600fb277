package rollback

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"time"

	"raftmq/fsm/metadata"
)

// A consumer that is moved back without dropping its queue still works on the lost messages that it has fetched. Their
// offsets appear in its commits. Finishing such a message also ends the client's entry for the new message with the
// same offset, so even a later commit can skip new messages. All these messages are below its stale pull.

// recordLimit is how long a pull waits for the record of its move.
const recordLimit = time.Second

// lacksRecord reports whether the tables have yet to learn of a buffer that reaches up to a stale pull. The move must
// wait for that record, because no later request of the consumer shows how far its lost messages reach.
func (g *Guard) lacksRecord(c Consumer, stalePull int64) bool {
	_, marked := g.Position()
	r, _ := g.cfg.Tables.ReturnOf(c.caches())
	return marked && !c.Broadcasting && r.StaleOffset < stalePull
}

// recordBuffer fails on a follower.
func (g *Guard) recordBuffer(c Consumer, stalePull int64) error {
	ctx, cancel := context.WithTimeout(context.Background(), recordLimit)
	defer cancel()
	return g.inTurn(ctx, func(ctx context.Context) error {
		if !g.lacksRecord(c, stalePull) {
			return nil
		}
		r := metadata.Return{Millis: g.cfg.Now().UnixMilli(), StaleOffset: stalePull}
		return g.cfg.Commit(ctx, g.cfg.Tables.ReturnChanges(c.caches(), r)...)
	})
}

// noteMove notes that a pull at an offset is moved back.
func (p *progress) noteMove(offset int64, dropsQueue bool) {
	p.staleCommit = offset
	p.refused = 0
	if p.buffers {
		offset = max(offset, p.stalePull)
		p.valid = p.valid && !dropsQueue // Until it begins again, it can commit the offsets of lost messages.
	}
	p.stalePull = offset
	p.buffers = !dropsQueue
	p.beganEmpty = p.beganEmpty || dropsQueue
}

// noteQuery notes that a consumer asks for its stored offset, which can spare it the buffer of another member.
func (g *Guard) noteQuery(c Consumer) {
	if _, marked := g.Position(); !marked {
		return
	}
	if _, kept := g.cfg.Tables.ReturnOf(c.caches()); !kept {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if conn := g.connectionLocked(c.Conn); conn.progressOf(c) == nil {
		conn.queries[c.groupQueue()] = true
	}
}

// beginsEmpty reports whether a pull is that of a consumer which has just taken the queue: it has asked for its stored
// offset before its first pull, and begins there.
func (g *Guard) beginsEmpty(c Consumer, conn *connection, offset int64) bool {
	if !conn.queries[c.groupQueue()] {
		return false
	}
	delete(conn.queries, c.groupQueue())
	stored, _ := g.readableStoredOffset(c)
	return offset <= stored
}

// inheritedBuffer returns the highest stale pull of the members that have kept their buffers, or 0. A buffer outlives
// connections, so the consumer may be such a member.
func (g *Guard) inheritedBuffer(c Consumer, position int64) (stalePull int64) {
	r, kept := g.cfg.Tables.ReturnOf(c.caches())
	if !kept || c.Broadcasting || g.hasPassed(c, position, r.StaleOffset) {
		return 0
	}
	return r.StaleOffset
}

// updateBuffer decides whether a consumer counts as having lost messages, before its request is judged.
func (g *Guard) updateBuffer(c Consumer, p *progress, position int64) {
	if p.buffers && g.hasPassed(c, position, p.stalePull) {
		p.buffers = false
	}
	if p.valid || p.beganEmpty {
		return
	}
	if stalePull := g.inheritedBuffer(c, position); stalePull > 0 {
		p.stalePull = max(p.stalePull, stalePull)
		p.buffers = true
	}
}

// hasPassed reports whether the consumer group needs no message below an offset, so that no buffer can harm it.
func (g *Guard) hasPassed(c Consumer, position, offset int64) bool {
	resume, _ := g.resumeOffset(c, position)
	return resume >= offset
}

// followsFromPulls reports whether a committed offset refers to messages that the connection has pulled from this log.
func (g *Guard) followsFromPulls(c Consumer, p *progress, offset int64) bool {
	switch {
	case !p.valid, offset == p.staleCommit:
		return false
	case !p.buffers:
		return true
	case c.ByOperator && p.staleCommit == 0: // A tool that was not moved back itself has no lost messages.
		return true
	case c.ByOperator, !p.fetchesAhead:
		return offset == p.lastPull || offset > p.stalePull
	case !p.consumesInOrder:
		return false
	}
	// It has finished its lost messages once it has finished a message at or above its stale pull.
	_, end := g.cfg.Span(string(c.Topic), c.QueueID)
	hasAdvanced := p.refused > p.stalePull && offset > p.refused
	hasCaughtUp := offset > p.stalePull && offset == p.lastPull && offset == end
	return hasAdvanced || hasCaughtUp
}

// HeldBack is a consumer that cannot raise its stored offset, because it may have lost messages in its buffer.
type HeldBack struct {
	Group, Topic string
	QueueID      int32
	Host         netip.Addr
	// StalePull is the offset that the consumer must pass.
	StalePull int64
}

// HeldBack returns one such consumer for each consumer group, ordered by the consumer group.
func (g *Guard) HeldBack() (held []HeldBack) {
	if _, marked := g.Position(); !marked {
		return nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, conn := range g.conns {
		for q, p := range conn.queues {
			if !p.buffers || p.ownOffsets {
				continue
			}
			if stored, _ := g.cfg.Tables.ConsumerOffset(q.group, q.topic, q.id); stored < p.stalePull {
				held = append(held, HeldBack{q.group, q.topic, q.id, p.host, p.stalePull})
			}
		}
	}
	slices.SortFunc(held, func(a, b HeldBack) int {
		return cmp.Or(cmp.Compare(a.Group, b.Group), cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.QueueID, b.QueueID))
	})
	return slices.CompactFunc(held, func(a, b HeldBack) bool { return a.Group == b.Group })
}
