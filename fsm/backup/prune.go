package backup

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sort"
	"time"
)

const (
	// All of the leader's points are kept for allPointsFor, and then one for each thinnedTo.
	allPointsFor = time.Hour
	thinnedTo    = 10 * time.Minute
	// abandonedAfter is when nobody writes an unfinished file any more.
	abandonedAfter = 24 * time.Hour
)

// Pruned counts what Prune has deleted, also if it has failed then.
type Pruned struct {
	Points int
	// Forgotten counts log bytes that neither the cluster nor any point has any more.
	Forgotten int64
}

// Prune deletes what is not needed to restore the time from keep before the last Run on (Delete-Only-Own). That Run
// must have succeeded. Points go before their pieces, so Prune may be interrupted anywhere.
func (t *Transfer) Prune(ctx context.Context, keep time.Duration) (done Pruned, err error) {
	if err := t.checkNewest(); err != nil {
		return done, err
	}
	m, has := t.m, t.has
	now := m.Time.Add(-t.ClockError)
	for _, p := range outdated(t.prunable(), now, keep) {
		if p.Name == m.Point {
			continue
		}
		if err := t.To.Delete(ctx, p.object()); err != nil {
			return done, err
		}
		has.points, done.Points = slices.DeleteFunc(has.points, func(q Point) bool { return q == p }), done.Points+1
	}
	replaced, expired := t.unneeded()
	if len(expired) > 0 { // Another writer may have added a point that needs them.
		list, err := t.To.List(ctx, pointDir)
		if err != nil {
			return done, err
		}
		has.points = pointsOf(list)
		has.claimed = has.claimed && !t.hasUnseen()
		replaced, expired = t.unneeded()
	}
	if replaced, err = t.onlyMatching(ctx, replaced); err != nil {
		return done, err
	}
	var counted int64
	for i, p := range slices.Concat(expired, replaced) {
		if err := t.To.Delete(ctx, p.Name); err != nil {
			return done, err
		}
		if has.remove(p); i < len(expired) && p.end() > counted {
			done.Forgotten, counted = done.Forgotten+p.end()-max(p.Offset, counted), p.end()
		}
	}
	for ; len(has.unfinished) > 0 && err == nil; has.unfinished = has.unfinished[1:] {
		if o := has.unfinished[0]; now.Sub(o.Modified) > abandonedAfter {
			err = t.To.Delete(ctx, o.Name)
		}
	}
	return done, err
}

// onlyMatching leaves out the pieces whose bytes the cluster does not have. A clone may have written them, and no
// piece of this cluster replaces them.
func (t *Transfer) onlyMatching(ctx context.Context, pieces []piece) (matching []piece, _ error) {
	for _, p := range pieces {
		same, err := t.matches(ctx, p.File)
		if err != nil && !errors.Is(err, ErrExpired) {
			return nil, err
		}
		if same {
			matching = append(matching, p)
		}
	}
	return matching, nil
}

// outdated selects the points to delete from a series. A point stands for the time up to the next one, so it is kept
// until that one is older than keep. Thinning spares the last point of a generation, and any with messages that its
// neighbours lack.
func outdated(points []Point, now time.Time, keep time.Duration) (old []Point) {
	var kept Point
	for i, p := range points[:max(len(points)-1, 0)] {
		next, onlyHere := points[i+1], p.LogMin
		if kept.BrokerGroupID == p.BrokerGroupID {
			onlyHere = max(onlyHere, kept.LogEnd)
		}
		expired := now.Sub(p.Time) >= keep && now.Sub(next.Time) >= keep
		thinned := !p.Manual && now.Sub(p.Time) > allPointsFor && next.BrokerGroupID == p.BrokerGroupID &&
			next.Time.Truncate(thinnedTo).Equal(p.Time.Truncate(thinnedTo)) && onlyHere >= min(p.LogEnd, next.LogMin)
		if expired || thinned {
			old = append(old, p)
		} else {
			kept = p
		}
	}
	return old
}

// unneeded returns the pieces that a larger one of the present point has replaced, and in order those that have left
// the cluster's log and that no point needs, whoever has written it.
func (t *Transfer) unneeded() (replaced, expired []piece) {
	m := t.m
	var needed []File // Most points overlap the one before, so these are few.
	for _, p := range t.has.points {
		if last := len(needed) - 1; last >= 0 && needed[last].Offset <= p.LogMin && p.LogMin <= needed[last].end() {
			needed[last].Length = max(needed[last].Length, p.LogEnd-needed[last].Offset)
		} else {
			needed = append(needed, File{Offset: p.LogMin, Length: p.LogEnd - p.LogMin})
		}
	}
	for p := range t.has.all() {
		if !owns(t.generation, p.cluster) {
			continue
		}
		if p.end() <= m.LogMin {
			if !slices.ContainsFunc(needed, func(f File) bool { return p.overlaps(f.Offset, f.end()) }) {
				expired = append(expired, p)
			}
			continue
		}
		i := sort.Search(len(m.Segments), func(i int) bool { return m.Segments[i].end() > p.Offset })
		if i == len(m.Segments) || m.Segments[i].Length <= p.Length || !m.Segments[i].contains(p.File) {
			continue
		}
		// A former generation's piece may have other bytes than the larger one.
		if larger, _ := parsePiece(m.Segments[i].Name); larger.cluster == p.cluster {
			replaced = append(replaced, p)
		}
	}
	slices.SortFunc(expired, func(a, b piece) int { return cmp.Compare(a.Offset, b.Offset) })
	return replaced, expired
}
