package replica

import (
	"errors"

	"raftmq/commitlog/store"
	"raftmq/fsm"
	"raftmq/fsm/raftlog"
)

// ErrOnlySegments says that the data folder has messages, and nothing that says which of them were committed.
var ErrOnlySegments = errors.New("the Raft log or its snapshot is missing too, so the commit log is left as it is; " +
	"if the data folder is a copy, the copy is not complete")

// rebuildFrom returns the position at which a store that has lost its journal cuts the commit log. The Raft log writes
// the rest again. That no snapshot is found is no reason to cut the whole commit log (Facts-Only).
func (r *Replica) rebuildFrom(staging *store.Staging) (store.Position, error) {
	dir := r.folder.RaftLog(r.cfg.RaftDir)
	position, err := fsm.NewestPosition(r.snapshots, staging)
	if err != nil || position.RaftIndex > 0 && raftlog.Exists(dir) {
		return position, err
	}
	whole, err := raftlog.IsFromTheStart(dir)
	if errors.Is(err, raftlog.ErrDamaged) || err == nil && !whole {
		err = errors.Join(ErrOnlySegments, err)
	}
	return position, err
}
