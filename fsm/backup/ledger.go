package backup

import (
	"context"
	"slices"
	"time"
)

// ledger is what a writer knows about its target beyond the present list. Each restore point passes the ledger on to
// the next restore point of its kind. Earlier releases ignore it, and the holds then begin again.
type ledger struct {
	// KeepAssumed says that the time to keep is the default only because no restore point with a time was listed.
	KeepAssumed bool `json:"keepAssumed,omitempty"`
	// Place is where a command has written the ledger. In any other place, the backup is a copy.
	Place string `json:"place,omitempty"`
	// Shared is what the restore points may need that this writer does not prune.
	Shared []span `json:"shared,omitempty"`
	Holds  []hold `json:"holds,omitempty"`
	// Damaged names the objects of older restore points that a leader has found damaged.
	Damaged []string `json:"damaged,omitempty"`
}

// hold keeps the pieces of a range that has left the cluster's log, because a restore point that the list lacks may
// need them (Facts-Only).
type hold struct {
	Range     span  `json:"range"`
	AgeMillis int64 `json:"ageMillis"`
	// Unexplained says that the writer has seen no restore points for the range since the hold began. It is not set
	// when another writer's restore points have vanished, since that writer has probably pruned them.
	Unexplained bool `json:"unexplained,omitempty"`
}

func (h hold) span() span { return h.Range }

// holdTime is how long a hold lasts. A short time to keep does not shorten the time for copying a backup.
func holdTime(keep time.Duration) time.Duration { return max(keep, DefaultKeep) }

func (h hold) hasLasted(d time.Duration) bool { return h.AgeMillis >= d.Milliseconds() }

// inherit takes the ledger and the time to keep from the newest restore point of this writer's kind, once.
func (t *Transfer) inherit(ctx context.Context) error {
	if !t.ledgerTime.IsZero() {
		return nil
	}
	points := withoutUndone(t.prunable())
	former, err := t.newestReadable(ctx, points)
	if err != nil && !isConflict(err) {
		return err
	}
	t.ledgerTime = t.m.Time
	if former != nil {
		t.ledger, t.ledgerTime = former.Ledger, former.Time
	}
	t.decideKeep(former, points)
	return nil
}

// updateLedger brings the ledger up to the present moment and the present list.
func (t *Transfer) updateLedger() {
	unneeded := spansOf(t.unneeded())
	holds := t.continueHolds(unneeded)

	listed := t.sharedNow()
	shared := union(t.ledger.Shared, listed)
	vanished := shared.without(listed).below(t.m.LogMin)
	for _, s := range vanished {
		holds = append(holds, hold{Range: s})
	}
	for _, s := range unneeded.without(union(spansOf(holds), t.expired)) {
		holds = append(holds, hold{Range: s, Unexplained: true})
	}
	t.ledger.Shared, t.ledger.Holds = shared.without(vanished), holds
	t.ledgerTime = t.m.Time
	if t.Manual {
		t.ledger.Place = t.To.Where("")
	}
}

// sharedNow returns the listed bytes that another writer may need. A leader's restore points cover the whole log, so
// beside a leader that includes the bytes of a command's own restore points.
func (t *Transfer) sharedNow() spans {
	if !t.Manual || !t.mayBeContinuous() {
		return spansOf(slices.DeleteFunc(slices.Clone(t.has.points), t.prunes))
	}
	listed := spansOf(t.has.points)
	if t.Kept > 0 { // Pieces of the present log may have arrived before any restore point.
		return union(listed, spans{{t.m.LogMin, t.m.LogEnd}})
	}
	return listed
}

// mayBeContinuous reports whether a command's target is the continuous backup, or may be an incomplete copy of it.
func (t *Transfer) mayBeContinuous() bool {
	mayBeCopy := t.m.Saved.Tables.BackupClaim().Place != "" && t.ledger.Place != t.To.Where("")
	return mayBeCopy || t.has.isContinuous() || t.isClaimedPlace()
}

// continueHolds returns the holds with their present ages. A hold that has ended stays until its pieces are deleted.
func (t *Transfer) continueHolds(unneeded spans) (holds []hold) {
	passed := t.ages.pause(t.ledgerTime, t.m.Time, holdTime(*t.Keep))
	needed := spansOf(t.has.points)
	for _, h := range t.ledger.Holds {
		if h.hasLasted(holdTime(*t.Keep)) && !unneeded.overlaps(h.Range) {
			continue
		}
		h.AgeMillis += passed.Milliseconds()
		h.Unexplained = h.Unexplained && !needed.covers(h.Range)
		holds = append(holds, h)
	}
	return holds
}

// splitHolds returns the ranges that the ledger protects, and the ranges whose holds have ended. A command leaves the
// end of a hold to the leader as far as the leader has written, because the leader may have the longer time to keep.
func (t *Transfer) splitHolds(keep time.Duration) (held, ended spans) {
	var leadersEnd int64
	for _, p := range t.has.points {
		if t.Manual && !p.Manual {
			leadersEnd = max(leadersEnd, p.LogEnd)
		}
	}
	var lasting, over []span
	for _, h := range t.ledger.Holds {
		if h.hasLasted(holdTime(keep)+t.ClockError) && h.Range.From >= leadersEnd {
			over = append(over, h.Range)
		} else {
			lasting = append(lasting, h.Range)
		}
	}
	return union(lasting, t.ledger.Shared), union(over)
}
