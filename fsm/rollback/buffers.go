package rollback

import "time"

// A consumer that is moved back without dropping its queue still works on the lost messages that it has fetched. Their
// offsets appear in its commits. Finishing such a message also ends the client's entry for the new message with the
// same offset, so even a later commit can skip new messages.

// buffers reports whether the consumer may still be working on lost messages. p may be nil.
func (p *progress) buffers(now time.Time) bool { return p != nil && now.Before(p.buffersUntil) }

// followsFromPulls reports whether a committed offset refers to messages that the connection has pulled from this log.
func (p *progress) followsFromPulls(c Consumer, offset int64, now time.Time) bool {
	hasCaughtUp := offset == p.lastPull
	switch {
	case !p.valid, offset == p.staleCommit:
		return false
	case !p.buffers(now):
		return hasCaughtUp || offset != p.doubted
	case c.ByOperator && p.staleCommit == 0: // A tool that was not moved back itself has no lost messages.
		return true
	}
	fetchesAhead := p.sender != PlainPull && !c.ByOperator
	return !fetchesAhead && (hasCaughtUp || offset > p.stalePull)
}

// noteMove notes that a pull at an offset is moved back.
func (g *Guard) noteMove(c Consumer, p *progress, offset int64, dropsQueue bool) {
	now := g.cfg.Now()
	p.staleCommit = offset
	if p.buffers(now) {
		offset = max(offset, p.stalePull)
		p.valid = p.valid && !dropsQueue // Until it begins again, it can commit the offsets of lost messages.
	}
	p.stalePull = offset
	if dropsQueue {
		p.buffersUntil, p.hasDropped = time.Time{}, true
		return
	}
	p.buffersUntil = now.Add(ReturnTime)
	if !c.Broadcasting {
		caches := c.readers()[0].Caches()
		g.returns[caches] = max(g.returns[caches], offset)
	}
}

// inheritBuffer applies an earlier move of a consumer to its new connection, since its buffer outlives connections.
func (g *Guard) inheritBuffer(c Consumer, p *progress) {
	r, kept := g.cfg.Tables.ReturnOf(c.readers()[0].Caches())
	until := time.UnixMilli(r.Millis).Add(ReturnTime)
	if !kept || c.Broadcasting || p.hasDropped || g.cfg.Now().After(until) {
		return
	}
	p.stalePull = max(p.stalePull, r.StaleOffset)
	if until.After(p.buffersUntil) {
		p.buffersUntil = until
	}
}
