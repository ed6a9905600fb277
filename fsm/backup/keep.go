package backup

import (
	"context"
	"slices"
	"time"
)

const day = 24 * time.Hour

// DefaultKeep is how far back a backup reaches unless an operator chooses.
const DefaultKeep = 7 * day

// Keep returns how far back the restore points of this manifest's kind reach.
func (m *Manifest) Keep() time.Duration {
	if m.KeepMillis == nil {
		return DefaultKeep
	}
	return time.Duration(*m.KeepMillis) * time.Millisecond
}

// decideKeep sets how far back the backup reaches. Each restore point passes that time on to the next restore point of
// its kind, so that only an explicit setting shortens it. former is the newest of the points, or nil.
func (t *Transfer) decideKeep(former *Moment, points []Point) {
	least := max(DefaultKeep, t.LeastKeep)
	switch {
	case t.Keep != nil:
		t.ledger.KeepAssumed = false
	case former != nil && former.KeepMillis != nil:
		t.Keep = new(max(former.Keep(), least))
	case len(points) > 2 && points[len(points)-1].Time.Sub(points[1].Time) >= DefaultKeep:
		// Release 0.4 recorded no time. If it has left more than the default would, all that it has left is wanted.
		t.Keep = new(max(t.m.Time.Sub(points[0].Time).Truncate(day)+day, least))
	default:
		t.Keep, t.ledger.KeepAssumed = new(least), true
	}
}

// correctKeep replaces an assumed time to keep if a restore point that is older than this time records a longer time.
// The list lacked that restore point when the time was assumed.
func (t *Transfer) correctKeep(ctx context.Context) error {
	if !t.ledger.KeepAssumed {
		return nil
	}
	old := slices.DeleteFunc(t.prunable(), func(p Point) bool { return t.m.Time.Sub(p.Time) < *t.Keep })
	if len(old) == 0 || old[0] == t.keepChecked {
		return nil
	}
	// The newest of them has the latest setting, unless its own time was assumed too.
	for _, candidates := range [][]Point{old, old[:1]} {
		former, err := t.newestReadable(ctx, candidates)
		if err != nil && !isConflict(err) {
			return err
		}
		if former != nil && former.Keep() > *t.Keep {
			t.Keep, t.ledger.KeepAssumed = new(former.Keep()), false
			break
		}
	}
	t.keepChecked = old[0]
	return nil
}

// prunes reports whether a restore point is of this writer's kind, and its generation has written or inherited it.
func (t *Transfer) prunes(p Point) bool {
	return p.Manual == t.Manual && owns(t.generation, p.BrokerGroupID)
}

func (t *Transfer) prunable() []Point {
	return slices.DeleteFunc(slices.Clone(t.has.points), func(p Point) bool { return !t.prunes(p) })
}
