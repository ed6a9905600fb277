// Package age tells how old the items of a growing sequence are, without trusting a wall clock. Retention uses it for
// the messages of the commit log, and the backup for its restore points.
package age

import (
	"math"
	"slices"
	"sort"
	"time"
)

// Timeline notes by the monotonic clock when a sequence grows. For any age, that gives three cases:
//
//   - An item that has been there for that long has the age, whatever its timestamp says.
//   - An item that came later, and was seen as soon as it was made, does not have the age.
//   - For other items, such as those from before the first look, the caller must judge the timestamp with caution.
//
// The zero value is ready for use. Calls must not overlap.
type Timeline struct {
	looked    time.Time
	wasInStep bool
	growths   []growth // oldest first
	thinAt    int      // the number of growths at which they are merged next
}

// growth says that the sequence has grown from one position to another between two looks.
type growth struct {
	from, to      int64
	after, before time.Time
	prompt        bool // the caller was in step
}

// precision bounds the memory of a Timeline: growths are merged while they span less than this fraction of their age.
const precision = 1024

// Look notes that the sequence has the positions [low, end) now. inStep says that the caller sees items as soon as they
// are made.
func (t *Timeline) Look(low, end int64, inStep bool) {
	now := time.Now()
	g := growth{to: end, after: t.looked, before: now, prompt: inStep && t.wasInStep}
	if n := len(t.growths); n > 0 {
		g.from = t.growths[n-1].to
	}
	if g.to > g.from {
		t.growths = append(t.growths, g)
	}
	t.looked, t.wasInStep = now, inStep
	if len(t.growths) > t.thinAt {
		t.thin(low)
	}
}

// thin merges old growths, and those whose items were deleted.
func (t *Timeline) thin(low int64) {
	kept := t.growths[:1]
	for _, g := range t.growths[1:] {
		last := &kept[len(kept)-1]
		if g.to <= low || g.prompt == last.prompt && g.before.Sub(last.after) < t.looked.Sub(g.before)/precision {
			last.to, last.before = g.to, g.before
		} else {
			kept = append(kept, g)
		}
	}
	t.growths, t.thinAt = kept, len(kept)+precision
}

// Bounds returns below which position all items had an age at the last look, and from which position on no item had it.
func (t *Timeline) Bounds(age time.Duration) (oldBelow, youngFrom int64) {
	limit := t.looked.Add(-age)
	old := sort.Search(len(t.growths), func(i int) bool { return t.growths[i].before.After(limit) })
	if old > 0 {
		oldBelow = t.growths[old-1].to
	}
	later := t.growths[old:]
	youngFrom = math.MaxInt64
	if i := slices.IndexFunc(later, func(g growth) bool { return g.prompt && g.after.After(limit) }); i >= 0 {
		youngFrom = later[i].from
	}
	return oldBelow, youngFrom
}
