package simulation

import (
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/lite"
)

const (
	checkLiteOrder  = "order within a name"
	checkSubscribed = "Subscribed-Or-Nothing"
	checkLinks      = "Ids-Never-Return"
	checkDerived    = "Index-Is-Derived"

	never = time.Duration(math.MaxInt64)
)

// liteBooks is what the applications of lite topics have been told.
type liteBooks struct {
	sent map[int64]string // the acknowledged bodies, by position
	// consumed has the messages with which a listener has succeeded, and when an acknowledgement succeeded, or never.
	consumed map[liteCopy]time.Duration
}

// liteCopy is the record at a position, for a consumer group.
type liteCopy struct {
	group    string
	position int64
}

// trimmedAtLocked returns when a leader first counted the losses at a position, or never.
func (w *world) trimmedAtLocked(position int64) time.Duration {
	if i := slices.IndexFunc(w.books.trims, func(t trim) bool { return t.to > position }); i >= 0 {
		return w.books.trims[i].at
	}
	return never
}

// checkBatchLocked judges the response to a receive that has begun at some time.
func (c *liteConsumer) checkBatchLocked(batch []liteDelivery, start time.Duration) {
	w := c.w
	for _, d := range batch {
		if !w.checkLocked(checkSubscribed, c.wildcard || c.names[d.name]) {
			w.failLocked(checkSubscribed, "client %s gets %+v", c.id(), d)
		}
		finished, consumed := w.books.lite.consumed[d.liteCopy]
		if !w.checkLocked(checkLiteOrder, !consumed || finished > start) {
			w.failLocked(checkLiteOrder, "%+v comes again, and was finished at %v", d, finished)
		}
	}
}

// consumeLiteLocked judges the success of a listener: the previous message of the name is consumed or lost.
func (w *world) consumeLiteLocked(d liteDelivery) {
	consumed := w.books.lite.consumed
	_, follows := consumed[liteCopy{d.group, d.link.Previous}]
	if !w.checkLocked(checkLiteOrder, follows || d.link.Offset == 0 || w.trimmedAtLocked(d.link.Previous) != never) {
		w.failLocked(checkLiteOrder, "%+v comes before the previous message of its name", d)
	}
	if _, again := consumed[d.liteCopy]; !again {
		consumed[d.liteCopy] = never
	}
}

// liteLagLocked reports whether a consumer group has not consumed a lite message that the leader still has.
func (w *world) liteLagLocked(leader *process) bool {
	low, _ := leader.store.LogRange()
	for r := range w.recordsLocked() {
		lags := func(g liteGroup) bool { return w.books.lite.consumed[liteCopy{g.name, r.PhyOffset()}] == 0 }
		if string(r.Topic()) == liteParent && r.PhyOffset() >= low && slices.ContainsFunc(liteGroups, lags) {
			return true
		}
	}
	stats := leader.broker.Lite.Stats()
	return stats.InFlight+stats.Rows > 0
}

// checkLinksLocked checks that the log has each acknowledged lite message, and that each record continues its name. It
// returns the positions of all lite messages, and for each name the link that its next record would have.
func (w *world) checkLinksLocked() (positions []int64, next map[string]record.LiteLink) {
	next = map[string]record.LiteLink{}
	missing, lastStream := maps.Clone(w.books.lite.sent), int64(0)
	for r := range w.recordsLocked() {
		if string(r.Topic()) != liteParent {
			continue
		}
		link, name, _ := record.LiteLinkOf(r)
		want, known := next[string(name)]
		// A store time has whole milliseconds, and a send may wait in an entry behind the trim.
		stored := time.UnixMilli(r.StoreTimestamp()).Sub(w.began) + answerWithin
		if !known || link.Offset == 0 && w.trimmedAtLocked(want.Previous) <= stored {
			lastStream++
			want = record.LiteLink{Stream: lastStream}
		}
		if !w.checkLocked(checkLinks, link == want) {
			w.failLocked(checkLinks, "%s at %d has the link %+v, not %+v", r.Body(), r.PhyOffset(), link, want)
		}
		if missing[r.PhyOffset()] == string(r.Body()) {
			delete(missing, r.PhyOffset())
		}
		positions = append(positions, r.PhyOffset())
		next[string(name)] = record.LiteLink{Stream: link.Stream, Offset: link.Offset + 1, Previous: r.PhyOffset()}
	}
	if !w.checkLocked(checkAcknowledged, len(missing) == 0) {
		w.failLocked(checkAcknowledged, "lite messages are not stored where they were acknowledged: %v", missing)
	}
	return positions, next
}

// closeLiteLocked checks that each consumer group has consumed each lite message, or has it among its losses.
func (w *world) closeLiteLocked() {
	leader := w.leaderLocked()
	if !w.checkLocked(checkAccounted, !w.liteLagLocked(leader)) {
		w.failLocked(checkAccounted, "lite topics do not come to rest: %+v", leader.broker.Lite.Stats())
	}
	positions, _ := w.checkLinksLocked()
	for _, g := range liteGroups {
		var least, most, lost int64
		for _, position := range positions {
			finished, consumed := w.books.lite.consumed[liteCopy{g.name, position}]
			if !consumed {
				least++
			}
			if !consumed || finished > w.trimmedAtLocked(position) {
				most++
			}
		}
		for _, loss := range leader.tables.Losses().Of(g.name) {
			lost += loss.Messages()
		}
		w.tally.events["lite message of a group in the end: consumed"] += len(positions) - int(least)
		w.tally.events["lite message of a group in the end: lost"] += int(least)
		if !w.checkLocked(checkAccounted, least <= lost && lost <= most) {
			w.failLocked(checkAccounted, "%s has lost %d to %d messages, and reports %d", g.name, least, most, lost)
		}
	}
}

// auditLiteIndexes checks that each member could lead: its index has the tail of each name, and after the last round
// also the final offset of each consumer group.
func (w *world) auditLiteIndexes() {
	lags := func(m *machine) bool { return m.member && !m.process.hasIndexedLite() }
	indexed := func() bool { return w.convergedLocked() && !slices.ContainsFunc(w.machines[:], lags) }
	if !w.until(convergeWithin, indexed) {
		w.fail(checkDerived, "not all indexes of lite topics have read the log after %v", convergeWithin)
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	_, next := w.checkLinksLocked()
	for _, m := range w.machines {
		if m.member {
			m.process.checkLiteIndexLocked(maps.Clone(next))
		}
	}
}

func (p *process) hasIndexedLite() bool {
	stats := p.broker.Lite.Stats()
	return stats.Ready && stats.BehindBytes == 0
}

func (p *process) checkLiteIndexLocked(next map[string]record.LiteLink) {
	w := p.w
	low, _ := p.store.LogRange()
	maps.DeleteFunc(next, func(_ string, link record.LiteLink) bool { return link.Previous < low })
	differs := func(t lite.Topic) bool {
		return t.Stream != next[t.Name].Stream || t.Next != next[t.Name].Offset || w.books.closed && t.Lag > 0
	}
	atOnce, cancel := context.WithCancel(context.Background())
	cancel() // No time may pass while the world is locked.
	for _, g := range liteGroups {
		page, err := p.broker.Lite.List(atOnce, lite.Query{Subscription: g.inParent(), Limit: lite.MaxPage})
		equal := err == nil && page.Total == len(next) && !slices.ContainsFunc(page.Topics, differs)
		if !w.checkLocked(checkDerived, equal) {
			w.failLocked(checkDerived, "%s lists %+v for %s (%v), and the log has %+v", p.id, page, g.name, err, next)
		}
	}
	p.checkLiteAlarmsLocked()
}

func (p *process) checkLiteAlarmsLocked() {
	if stats := p.broker.Lite.Stats(); !p.w.checkLocked(checkDerived, stats.Overlooked+stats.Rebuilds == 0) {
		p.w.failLocked(checkDerived, "%s has overlooked a stream, or has rebuilt its index: %+v", p.id, stats)
	}
}
