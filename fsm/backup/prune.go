package backup

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"sort"
	"time"

	"raftmq/fsm/objects"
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
	if done.Points, err = t.prunePoints(ctx, keep); err != nil {
		return done, err
	}
	if done.Forgotten, err = t.pruneExpired(ctx, keep); err != nil {
		return done, err
	}
	if err := t.pruneReplaced(ctx); err != nil {
		return done, err
	}
	return done, t.pruneUnfinished(ctx)
}

// prunePoints deletes the outdated restore points, and notes which log bytes have expired with them.
func (t *Transfer) prunePoints(ctx context.Context, keep time.Duration) (deleted int, _ error) {
	points := t.prunable()
	old := t.outdated(points, keep)
	old = slices.DeleteFunc(old, func(p Point) bool { return p.Name == t.m.Point })
	t.expired = union(t.expired, spansOf(old).below(lowestKept(points, old)))
	for _, p := range old {
		if err := t.delete(ctx, p.object()); err != nil {
			return deleted, err
		}
		t.has.points = slices.DeleteFunc(t.has.points, func(q Point) bool { return q == p })
		delete(t.ages.positions, p.Name)
		deleted++
	}
	return deleted, nil
}

// lowestKept returns where the log of the restore points begins that are not old. The start of a log only moves
// forward, so a later restore point needs nothing below that offset, even if the list lacks it.
func lowestKept(points, old []Point) int64 {
	lowest := int64(math.MaxInt64)
	for _, p := range points {
		if len(old) > 0 && p == old[0] {
			old = old[1:]
		} else {
			lowest = min(lowest, p.LogMin)
		}
	}
	return lowest
}

// pruneExpired deletes the expired pieces, and returns how many log bytes they had.
func (t *Transfer) pruneExpired(ctx context.Context, keep time.Duration) (int64, error) {
	pieces := t.expiredPieces(keep)
	if len(pieces) > 0 { // Another writer may have added a point that needs them.
		list, err := t.To.List(ctx, pointDir)
		if err != nil {
			return 0, err
		}
		t.has.addPoints(pointsOf(list)...)
		t.has.claimed = t.has.claimed && !t.hasUnseen()
		pieces = t.expiredPieces(keep)
	}
	deleted, err := t.deletePieces(ctx, pieces)
	if err == nil {
		t.expired = nil
	}
	return spansOf(deleted).bytes(), err
}

// expiredPieces returns the pieces whose restore points this writer has expired, or whose hold has ended. That no
// listed restore point needs a piece is not enough (Facts-Only).
func (t *Transfer) expiredPieces(keep time.Duration) []piece {
	held, ended := t.splitHolds(keep)
	expired := union(t.expired, ended)
	return slices.DeleteFunc(t.unneeded(), func(p piece) bool {
		return held.overlaps(p.span()) || !expired.overlaps(p.span())
	})
}

// unneeded returns in order the pieces that have left the cluster's log and that no listed restore point needs, whoever
// has written it.
func (t *Transfer) unneeded() (pieces []piece) {
	needed := spansOf(t.has.points)
	for p := range t.has.all() {
		if p.end() <= t.m.LogMin && !needed.overlaps(p.span()) && owns(t.generation, p.cluster) {
			pieces = append(pieces, p)
		}
	}
	slices.SortFunc(pieces, func(a, b piece) int { return cmp.Compare(a.Offset, b.Offset) })
	return pieces
}

func (t *Transfer) deletePieces(ctx context.Context, pieces []piece) (deleted []piece, _ error) {
	for i, p := range pieces {
		if err := t.delete(ctx, p.Name); err != nil {
			return pieces[:i], err
		}
		t.has.remove(p)
	}
	return pieces, nil
}

// pruneReplaced deletes the pieces that a larger piece of the present restore point has replaced.
func (t *Transfer) pruneReplaced(ctx context.Context) error {
	var replaced []piece
	present := t.m.Segments
	for p := range t.has.all() {
		i := sort.Search(len(present), func(i int) bool { return present[i].end() > p.Offset })
		if i == len(present) || present[i].Length <= p.Length {
			continue
		}
		if larger, _ := parsePiece(present[i].Name); larger.replaces(p) {
			replaced = append(replaced, p)
		}
	}
	replaced, err := t.onlyMatching(ctx, replaced)
	if err != nil {
		return err
	}
	_, err = t.deletePieces(ctx, replaced)
	return err
}

// pruneUnfinished deletes the files that a writer has left when it was killed.
func (t *Transfer) pruneUnfinished(ctx context.Context) error {
	for len(t.has.unfinished) > 0 {
		o := t.has.unfinished[0]
		t.has.unfinished = t.has.unfinished[1:]
		if t.m.Time.Sub(o.Modified) <= abandonedAfter+t.ClockError {
			continue
		}
		if err := t.delete(ctx, o.Name); err != nil {
			return err
		}
	}
	return nil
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
func (t *Transfer) outdated(points []Point, keep time.Duration) (old []Point) {
	beyondKeep, mayThin := t.reached(points, keep, keep), t.reached(points, allPointsFor, keep)
	var kept Point
	for i, p := range points[:max(len(points)-1, 0)] {
		next, onlyHere := points[i+1], p.LogMin
		if kept.BrokerGroupID == p.BrokerGroupID {
			onlyHere = max(onlyHere, kept.LogEnd)
		}
		expired := beyondKeep[i] && beyondKeep[i+1]
		thinned := !p.Manual && mayThin[i] && next.BrokerGroupID == p.BrokerGroupID &&
			next.Time.Truncate(thinnedTo).Equal(p.Time.Truncate(thinnedTo)) && onlyHere >= min(p.LogEnd, next.LogMin)
		if expired || thinned {
			old = append(old, p)
		} else {
			kept = p
		}
	}
	return old
}

// delete deletes an object of the backup. It cannot reach the objects of tiered storage.
func (t *Transfer) delete(ctx context.Context, name string) error {
	return objects.DeleterOf(t.To, pieceDir, pointDir)(ctx, name)
}
