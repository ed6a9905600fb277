package rollback

import (
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
)

// A reset ends in a queue when one member has followed it, and a late member keeps its own position. That position is
// stale if the member has read from another recovery of the broker group. So while the mark exists, each connection
// must show after a reset that it does not begin above the stored offset. A member can be late by any time.

// NoteReset returns the changes that must be stored in one entry with the offsets of a reset, and behind them.
func (g *Guard) NoteReset(offsets []command.ConsumerOffset) (changes []command.Change) {
	if _, marked := g.Position(); !marked {
		return nil
	}
	for _, o := range offsets {
		q := metadata.GroupQueue{Group: o.Group, Topic: o.Topic, QueueID: o.QueueID}
		changes = append(changes, metadata.ResetSinceRollbackAt(q, g.cfg.Now().UnixMilli()))
	}
	return changes
}

// lastReset returns the time of the last reset of a consumer's queue under the mark, or 0.
func (g *Guard) lastReset(c Consumer) (millis int64) {
	q := metadata.GroupQueue{Group: string(c.Group), Topic: string(c.Topic), QueueID: c.QueueID}
	millis, ok := g.cfg.Tables.ResetSinceRollback(q)
	if !ok || c.Broadcasting {
		return 0
	}
	return millis
}

// PullHasWaited notes a pull that is served after a wait. If it has waited at the offset of a reset, it follows that
// reset without passing Pull again.
func (g *Guard) PullHasWaited(c Consumer, offset int64) {
	if _, marked := g.Position(); !marked {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if p := g.conns[c.Conn].progressOf(c); p != nil {
		g.judgeAfterReset(c, p, offset, true) // A stale offset is refused at the next pull or commit.
	}
}

// MayMissReset reports whether a consumer has yet to follow the last reset. Pull leaves such a consumer to a reset that
// still moves members. The caller must then drop the pull's commit, because that reset can end at any moment.
func (g *Guard) MayMissReset(c Consumer) bool {
	if _, marked := g.Position(); !marked || c.isBuiltin() {
		return false
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.unfollowedReset(c, g.conns[c.Conn].progressOf(c)) != 0
}

// unfollowedReset is lastReset for a connection that has not followed that reset. p may be nil.
func (g *Guard) unfollowedReset(c Consumer, p *progress) (millis int64) {
	reset := g.lastReset(c)
	if p != nil && p.followedReset == reset {
		return 0
	}
	return reset
}

// judgeAfterReset returns the stored offset for a member that may have missed the last reset. p is nil for a commit
// that does not follow from the pulls of its connection.
func (g *Guard) judgeAfterReset(c Consumer, p *progress, offset int64, isPull bool) (resume int64, stale bool) {
	reset := g.unfollowedReset(c, p)
	if reset == 0 {
		return 0, false
	}
	resume, isStored := g.readableStoredOffset(c)
	switch {
	case !isStored || offset <= resume || c.choosesOffsets():
		if isPull {
			p.followedReset = reset
		}
		return 0, false
	case c.MayBePush: // A tool may read at any offset, so only the commits of this connection are refused.
		return 0, false
	case isPull && g.cfg.ResetMoves(c.Group, c.Topic, c.QueueID):
		return 0, false
	case !isPull && g.commitsForPullConsumer(c):
		return 0, false
	}
	return resume, true
}

// commitsForPullConsumer reports whether a commit comes on a connection without pulls, from a host on which a known
// pull consumer reads the queue. With the VIP channel, Java's clients pull and commit on different connections.
func (g *Guard) commitsForPullConsumer(c Consumer) bool {
	own := g.conns[c.Conn].progressOf(c)
	hasPulled := own != nil && (own.valid || own.staleCommit != 0)
	if hasPulled || c.Forwarded {
		return false
	}
	q := c.groupQueue()
	for _, conn := range g.conns {
		p := conn.queues[q]
		if p == nil || p.host != c.Host || !p.choosesOffsets {
			continue
		}
		// A connection can outlive the pull consumer, because all consumers of a process share it.
		if c.Heartbeats.HasPullConsumer(p.connID, c.Group) {
			return true
		}
	}
	return false
}
