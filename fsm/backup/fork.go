package backup

import (
	"context"
	"errors"
	"fmt"

	"raftmq/fsm/command"
)

// A clone that starts before the original's next restore point is accepted. The restore points of an idle original
// then look like the clone's own past, so only the original notices the fork. It tells the clone by an empty object:
//
//	points/GENERATION.forked
//
// Nobody writes or prunes in that generation again, and the marker is never deleted.
const forkSuffix = ".forked"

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
	ctx, cancel := context.WithTimeout(ctx, retryAfter)
	defer cancel()
	// A deposed leader takes its successor's restore points for foreign too, but it cannot commit.
	err = l.cfg.Commit(ctx, t.m.Saved.Tables.BackupClaim().Put())
	if err == nil {
		err = t.To.Put(ctx, forkMarker(t.generation), nil)
	}
	if err != nil {
		l.cfg.Logger.Debug("the conflict was not marked in the backup, retrying", "error", err)
	}
}
