package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"raftmq/fsm/objects"
)

// A cluster whose data folders were put back to an earlier copy has the id of the original, and so has a clone. Only
// their history tells them apart: the target has a restore point with a state that they have never had.

// checkHistory returns a conflict if the generation has a restore point that is not in the past of the present moment.
// It reads only the newest restore point that it has not seen before, whose writer has checked the earlier ones.
func (t *Transfer) checkHistory(ctx context.Context, points []Point) error {
	former, err := t.newestReadable(ctx, t.unseenAmong(points))
	if err != nil {
		return err
	}
	if former != nil {
		if err := t.checkPast(ctx, former); err != nil {
			return withForeignPoint(err, former.Point)
		}
	}
	t.seen = map[string]bool{}
	for _, p := range points {
		t.seen[p.Name] = true
	}
	return t.checkFork()
}

// unseenAmong returns the restore points of the generation that still need checkHistory.
func (t *Transfer) unseenAmong(points []Point) []Point {
	return slices.DeleteFunc(slices.Clone(points), func(p Point) bool {
		return p.BrokerGroupID != t.generation || p.Name == "" || t.seen[p.Name]
	})
}

// hasUnseen reports whether another writer has added a restore point or a fork marker since the last checkHistory.
func (t *Transfer) hasUnseen() bool {
	return t.isForked() || slices.ContainsFunc(t.has.points, func(p Point) bool { return !t.seen[p.Name] })
}

// newestReadable opens the last of the restore points that is neither damaged nor archived. It returns nil if there is
// no such restore point.
func (t *Transfer) newestReadable(ctx context.Context, points []Point) (*Moment, error) {
	r := &reader{from: t.To}
	for _, p := range slices.Backward(points) {
		m, err := r.moment(ctx, p)
		switch {
		case errors.Is(err, errBackupVersion):
			return nil, t.diverged(p, "a newer raftmq has written it")
		case !errors.Is(err, errBackup) && !errors.Is(err, objects.ErrCold):
			return m, err
		}
	}
	return nil, nil
}

func (t *Transfer) checkPast(ctx context.Context, former *Moment) error {
	p, then, now := former.point(former.Point, false), former.Saved, t.m.Saved
	switch {
	case then.Applied > now.Applied:
		reason := fmt.Sprintf("it has Raft index %d, and %s is at %d", then.Applied, t.m.Node, now.Applied)
		if t.Manual {
			reason += " (if that node is only behind its leader, copy another node with --from)"
		}
		return t.diverged(p, reason)
	case then.Term > now.Term, then.Tables.BackupClaim().Renewals > now.Tables.BackupClaim().Renewals:
		return t.diverged(p, "it has changes that this cluster has not made")
	case former.LogEnd > t.m.LogEnd:
		return t.diverged(p, "it has messages that this cluster lacks")
	}
	for at := t.m.LogMin; at < former.LogEnd; at += t.m.SegmentSize {
		t.trustAgreed(at, at+t.m.SegmentSize)
	}
	for _, f := range slices.Backward(former.Segments) {
		if f.Offset < t.m.LogMin {
			break
		}
		same, err := t.matches(ctx, f)
		if err != nil {
			return err
		}
		if !same {
			return t.diverged(p, "it has messages that this cluster lacks")
		}
	}
	return nil
}

func (t *Transfer) diverged(p Point, reason string) error {
	return &conflict{text: fmt.Sprintf("the restore point of %s in %s is not in the history of this cluster: %s. "+
		"The data folders were rolled back to an earlier copy, or a clone uses the same place. Nothing is written or "+
		"deleted there. Give a clone a place of its own. To continue with this cluster and keep the existing restore "+
		"points, run: %s", p.Time.Format(TimeLayout), t.To.Where(""), reason, t.Remedy)}
}

// matches reports whether a file's checksum is that of the cluster's log in the same range.
func (t *Transfer) matches(ctx context.Context, f File) (bool, error) {
	if same, known := t.same[f]; known {
		return same, nil
	}
	sum, err := t.From.Sum(ctx, f.Offset, f.end())
	if err != nil {
		return false, err
	}
	t.same[f] = sum == f.sum()
	return t.same[f], nil
}
