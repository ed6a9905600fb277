package replica

import (
	"errors"
	"fmt"

	"raftmq/commitlog"
	"raftmq/commitlog/store"
	"raftmq/fsm"
	"raftmq/fsm/raftlog"
)

// ErrOnlySegments says that the data folder has messages, and nothing that says which of them were committed.
var ErrOnlySegments = errors.New("the Raft log or its snapshot is missing too, so the commit log is left as it is; " +
	"if the data folder is a copy, the copy is not complete")

// rebuildFrom returns the position at which a store that has lost its journal cuts the commit log. The Raft log writes
// the rest again, so it must continue from the snapshot (Facts-Only).
func (r *Replica) rebuildFrom(staging *store.Staging) (store.Position, error) {
	position, err := fsm.NewestPosition(r.snapshots, staging)
	if err != nil {
		return position, err
	}
	snapshots, err := r.snapshots.List()
	if err != nil {
		return position, err
	}
	next := uint64(1)
	if position.RaftIndex > 0 {
		next = snapshots[0].Index + 1
	}
	continues, err := raftlog.HasEntry(r.folder.RaftLog(r.cfg.RaftDir), next)
	if errors.Is(err, raftlog.ErrDamaged) {
		return position, fmt.Errorf("%w: %w", ErrOnlySegments, err)
	}
	if err == nil && !continues {
		return position, fmt.Errorf("%w: %w", ErrOnlySegments, commitlog.ErrNoReplay)
	}
	return position, err
}
