package backup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"raftmq/fsm/command"
	"raftmq/fsm/objects"
)

// A clone that starts before the original's next restore point is accepted. The restore points of an idle original
// then look like the clone's own past, so only the original notices the fork. It tells the clone by a marker:
//
//	points/GENERATION.forked
//
// Nobody writes or prunes in that generation again, and the marker is never deleted.
const forkSuffix = ".forked"

const maxForkMarker = 4096

// errForked is wrapped by the error about a restore point that only its name selects.
var errForked = errors.New("two copies of this cluster have written restore points")

// fork is the content of a marker, as JSON. Its writer may be the original or the clone.
type fork struct {
	// RaftIndex and RaftTerm are those of the other cluster's first restore point.
	RaftIndex uint64 `json:"raftIndex"`
	RaftTerm  uint64 `json:"raftTerm"`
	// LastOwn is the writer's last restore point.
	LastOwn string `json:"lastOwnPoint"`
}

// decodeFork returns the zero value for a damaged marker, which puts the whole generation in doubt.
func decodeFork(object []byte) (f fork) {
	if json.Unmarshal(object, &f) != nil {
		return fork{}
	}
	return f
}

func (f fork) encode() []byte {
	object, _ := json.Marshal(f) // Numbers and a string cannot fail.
	return object
}

// mayBeOfClone tests the index in case the other cluster is the clone. It tests the term in case the marker's writer is
// the clone, which has begun with an election.
func (f fork) mayBeOfClone(m *Moment) bool {
	return m.RaftIndex >= f.RaftIndex || m.Saved.Term > f.RaftTerm
}

// checkBeforeFork returns an error if a clone may have written a restore point.
func (r *reader) checkBeforeFork(ctx context.Context, p Point, m *Moment) error {
	object, err := r.from.Get(ctx, forkMarker(p.BrokerGroupID), 0, maxForkMarker)
	if err != nil {
		return objects.UnlessGone(err)
	}
	f := decodeFork(object)
	if !f.mayBeOfClone(m) {
		return nil
	}
	hint := ". The bucket does not show which copy is the original, so compare both in a drill first"
	if slices.ContainsFunc(r.Points, func(listed Point) bool { return listed.Name == f.LastOwn }) {
		hint += ". For one of the copies, which may be the clone, the last restore point is " + f.LastOwn
	}
	return fmt.Errorf("%s: %w, so the restore point of %s may be a clone's. Choose a restore point with --point; "+
		"raftmq cluster restore --list shows them%s", r.from.Where(""), errForked, p.Time.Format(TimeLayout), hint)
}

// putForkMarker records where the restore points begin that this writer has neither written nor found in its past.
func (t *Transfer) putForkMarker(ctx context.Context) error {
	f := fork{LastOwn: t.written.Name}
	unseen := t.unseenAmong(t.has.points)
	slices.Reverse(unseen)
	first, err := t.newestReadable(ctx, unseen)
	if err != nil {
		return err
	}
	if first != nil {
		f.RaftIndex, f.RaftTerm = unseen[len(unseen)-1].RaftIndex, first.Saved.Term
	}
	return t.To.Put(ctx, forkMarker(t.generation), f.encode())
}

func forkMarker(generation string) string { return pointDir + "/" + generation + forkSuffix }

func (t *Transfer) isForked() bool { return t.has.forkMarkers[forkMarker(t.generation)] }

// checkFork returns a conflict if the generation has a marker.
func (t *Transfer) checkFork() error {
	if !t.isForked() {
		return nil
	}
	return &conflict{text: fmt.Sprintf("two copies of this cluster have written to %s, so nothing is written or "+
		"deleted there. Stop the clone, or give it a place of its own. Then run this command for the original: %s",
		t.To.Where(""), t.Remedy)}
}

// markFork writes the marker if the error of addPoint shows that the leader of another cluster writes beside this
// leader. A copy that was refused from its start writes no marker (Copy-Harms-Nothing).
func (l *leadership) markFork(ctx context.Context, err error) {
	t := l.transfer
	var foreign foreignPoint
	if !errors.As(err, &foreign) || t.written.BrokerGroupID != t.generation {
		return
	}
	// A command may have copied a follower that had applied more than this leader.
	point, named := parsePoint(foreign.name)
	if !named || point.Manual || t.isForked() || t.m.Saved.Level < command.LevelTier {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	// A deposed leader takes its successor's restore points for foreign too, but it cannot commit.
	err = l.cfg.Commit(ctx, t.m.Saved.Tables.BackupClaim().Put())
	if err == nil {
		err = t.putForkMarker(ctx)
	}
	if err != nil {
		l.cfg.Logger.Debug("the conflict was not marked in the backup, retrying", "error", err)
	}
}
