package backup

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"strings"
	"time"

	"raftmq/fsm/objects"
)

// inventory is what a target holds, by a list of it and by what was written and deleted since.
type inventory struct {
	points     []Point           // the newest last
	pieces     map[int64][]piece // by offset, the longest first
	unfinished []objects.Object  // files of a folder that are being written, or were when their writer ended
	archived   map[string]bool   // objects that the store does not hand out
	listed     time.Time
	listTime   time.Duration // how long that took
	claimed    bool          // the target was found to be this cluster's

	forkMarkers map[string]bool
}

func list(ctx context.Context, from objects.Target) (*inventory, error) {
	began := time.Now()
	points, err := from.List(ctx, pointDir)
	if err != nil {
		return nil, err
	}
	pieces, err := from.List(ctx, pieceDir)
	if err != nil {
		return nil, err
	}
	has := &inventory{points: pointsOf(points), pieces: map[int64][]piece{}, listed: time.Now()}
	has.archived = map[string]bool{}
	has.forkMarkers = map[string]bool{}
	has.listTime = has.listed.Sub(began)
	for _, o := range slices.Concat(points, pieces) {
		if o.Cold {
			has.archived[o.Name] = true
		}
		if strings.HasSuffix(o.Name, forkSuffix) {
			has.forkMarkers[o.Name] = true
		}
		// A piece that was cut is uploaded again.
		if p, ok := parsePiece(o.Name); ok && (o.Size >= p.Length || o.Size == 0 && p.isZeros()) {
			has.add(p)
		} else if isUnfinished(o.Name) {
			has.unfinished = append(has.unfinished, o)
		}
	}
	return has, nil
}

// isUnfinished tells the temporary files of a Folder from those of a program that copies the backup.
func isUnfinished(name string) bool {
	final, ok := strings.CutSuffix(name, objects.Unfinished)
	return ok && (pieceName.MatchString(final) || pointName.MatchString(strings.TrimPrefix(final, pointDir+"/")))
}

func (has *inventory) addPoints(points ...Point) {
	has.points = append(has.points, points...)
	sortPoints(has.points)
	has.points = slices.Compact(has.points)
}

func (has *inventory) add(p piece) {
	if same := has.pieces[p.Offset]; !slices.Contains(same, p) {
		same = append(same, p)
		slices.SortStableFunc(same, func(a, b piece) int { return cmp.Compare(b.Length, a.Length) })
		has.pieces[p.Offset] = same
	}
}

func (has *inventory) remove(p piece) {
	has.pieces[p.Offset] = slices.DeleteFunc(has.pieces[p.Offset], func(other piece) bool { return other == p })
	if len(has.pieces[p.Offset]) == 0 {
		delete(has.pieces, p.Offset)
	}
}

func (has *inventory) all() iter.Seq[piece] {
	return func(yield func(piece) bool) {
		for _, same := range has.pieces {
			for _, p := range same {
				if !yield(p) {
					return
				}
			}
		}
	}
}

// from returns a cluster's pieces that begin at an offset and end up to another, the longest first.
func (has *inventory) from(at, limit int64, cluster string) (found []piece) {
	for _, p := range has.pieces[at] {
		if p.end() <= limit && owns(cluster, p.cluster) && !has.archived[p.Name] {
			found = append(found, p)
		}
	}
	return found
}

// newest returns the last point that a cluster has written.
func (has *inventory) newest(cluster string) (Point, bool) {
	for _, p := range slices.Backward(has.points) {
		if p.BrokerGroupID == cluster {
			return p, true
		}
	}
	return Point{}, false
}

// isContinuous reports whether a leader has written restore points to the target.
func (has *inventory) isContinuous() bool {
	return slices.ContainsFunc(has.points, func(p Point) bool { return !p.Manual })
}

// lacks returns an object that a point needs and the target does not have or has archived, or "".
func (has *inventory) lacks(m *Manifest) string {
	if name := has.lacksPiece(m); name != "" {
		return name
	}
	listed := slices.ContainsFunc(has.points, func(p Point) bool { return p.Name == m.Point })
	if !listed || has.archived[m.Snapshot.Name] {
		return m.Snapshot.Name
	}
	return ""
}

// lacksPiece returns a piece of a manifest that cannot be read, or "". A larger piece of the same generation may have
// replaced a piece.
func (has *inventory) lacksPiece(m *Manifest) string {
	var larger piece // It usually replaces the next pieces too.
	for _, f := range m.Segments {
		needed, _ := parsePiece(f.Name)
		if has.archived[f.Name] {
			return f.Name
		}
		if slices.Contains(has.pieces[f.Offset], needed) || larger.replaces(needed) {
			continue
		}
		var found bool
		if larger, found = has.replacement(needed); !found {
			return f.Name
		}
	}
	return ""
}

func (has *inventory) replacement(small piece) (piece, bool) {
	for p := range has.all() {
		if p.replaces(small) && !has.archived[p.Name] {
			return p, true
		}
	}
	return piece{}, false
}
