package rollback

import (
	"cmp"
	"math"
	"slices"
)

// Detect notices data folders that were put back to an earlier copy: soon after the start, a consumer has consumed more
// than its queue has.
func (g *Guard) Detect(c Consumer, consumed int64) {
	if g.start.Load() != nil && consumed > 0 && g.beyondEnd(c, consumed) {
		g.conclude(c, consumed)
	}
}

// Unexplained reports whether a consumer names an offset, soon after the start, that it cannot have from this leader.
// The request must then wait for Investigate.
func (g *Guard) Unexplained(c Consumer, offset int64) bool {
	if g.start.Load() == nil || c.Sender == Tool || c.Sender == PlainPull || c.isBuiltin() {
		return false
	}
	return !g.explained(c, offset, c.Sender != Push)
}

// explained reports whether this leader knows how a consumer can have an offset although nothing was lost.
func (g *Guard) explained(c Consumer, offset int64, maySeek bool) bool {
	began, j := g.start.Load(), g.journal.Load()
	if began == nil || j == nil || offset <= 0 || j.explains(c, offset, maySeek) {
		return true
	}
	topic := string(c.Topic)
	current := g.cfg.Current()
	first, end := g.cfg.Span(topic, c.QueueID)
	stored, _ := g.cfg.Tables.ConsumerOffset(string(c.Group), topic, c.QueueID)
	endAtStart, err := g.cfg.Log.OffsetAtPosition(topic, c.QueueID, began.logEnd)
	mayLag := !current && endAtStart >= end // The queue may not show all messages from before the start yet.
	if err != nil || mayLag {
		return true
	}
	known := max(first, stored, endAtStart)
	g.Served(c, 0, known) // The stored offset may go down, and the next request needs no search.
	return offset <= known
}

// Investigate decides about an unexplained offset, with a report for each other node that serves clients. A node that
// has not responded has the zero Report. If no node can have given the offset, it is from a lost history.
func (g *Guard) Investigate(c Consumer, offset int64, reports []Report) {
	began := g.start.Load()
	if began == nil {
		return
	}
	var reads []Read
	for _, report := range reports {
		if !report.covers(began) {
			g.acceptAll(c)
			return
		}
		reads = append(reads, report.Reads...)
	}
	slices.SortFunc(reads, func(a, b Read) int { return cmp.Compare(a.From, b.From) })
	for _, read := range reads {
		if g.explained(c, read.From, read.MaySeek) {
			g.Served(c, 0, read.To)
		}
	}
	if g.Unexplained(c, offset) {
		g.conclude(c, offset)
	}
}

// covers reports whether a node remembers all that it has served since a start. An earlier process of the node may have
// served new messages if it has left such messages in the log, or if the data folder was emptied.
func (r Report) covers(began *start) bool {
	emptied := r.LogEnd == 0 && began.logEnd > 0
	return r.Complete && r.LogEnd <= began.logEnd && !emptied
}

// acceptAll makes every offset of a consumer group in a queue count as explained.
func (g *Guard) acceptAll(c Consumer) { g.Served(c, 0, math.MaxInt64) }

// conclude takes the start for a rollback.
func (g *Guard) conclude(c Consumer, offset int64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	began := g.start.Load()
	if began == nil {
		return
	}
	clear(g.conns)
	g.detected.Store(began)
	g.start.Store(nil)
	g.cfg.Logger.Warn("a consumer has an offset that no node has given to it, so the data folders seem to be an "+
		"earlier copy; consumers are moved back to the messages that were stored since the start",
		"consumer-group", string(c.Group), "topic", string(c.Topic), "queue", c.QueueID, "offset", offset)
}

// suspect returns the position of a rollback that would explain a pull beyond the end of its queue. Such a pull proves
// nothing, so only its own consumer is moved back.
func (g *Guard) suspect(c Consumer, offset int64) (position int64, ok bool) {
	began := g.start.Load()
	if began == nil || !g.beyondEnd(c, offset) {
		return 0, false
	}
	return began.position, true
}

// beyondEnd reports whether a queue is certain never to have reached an offset. It may wait, so the caller must not
// hold the lock.
func (g *Guard) beyondEnd(c Consumer, offset int64) bool {
	beyond := func() bool {
		_, end := g.cfg.Span(string(c.Topic), c.QueueID)
		return offset > end
	}
	return beyond() && g.cfg.CatchUp() && beyond() // The node may have applied more in between.
}
