package raftlog

import (
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
)

// segmentLog is a raft-wal log that reports why it accepts no entries. raft-wal makes the next
// segment in the background; when that fails it only logs the reason, and rejects the next entry
// with wal.ErrSealed, which does not say that the disk is full.
type segmentLog struct {
	*wal.WAL
	failed  *segmentFailure
	files   *segmentFiles
	spares  *spareFS
	encoder entryEncoder
	lazy    *lazySync // nil: each write is synced
}

// openWAL opens a raft-wal log; lazy ends with it. When raft-wal fails to open, it leaves its list of files open and
// locked: the next attempt in this process would wait forever.
func openWAL(dir string, size int, logger hclog.Logger, vfs types.VFS, lazy *lazySync) (*segmentLog, error) {
	spares, err := newSpareFS(vfs, dir, size, lazy == nil, logger)
	if err != nil {
		return nil, errors.Join(err, lazy.close())
	}
	vfs = spares
	var meta types.MetaStore = &metadb.BoltMetaDB{}
	if lazy != nil {
		vfs, meta = lazyFS{vfs, lazy}, lazyMeta{meta, lazy}
	}
	l := &segmentLog{failed: &segmentFailure{}, files: &segmentFiles{size: int64(size)}, spares: spares, lazy: lazy}
	l.encoder.SegmentFiler = segment.NewFiler(dir, segmentFS{vfs, l.failed})
	err = guarded(func() (err error) {
		l.WAL, err = wal.Open(dir, wal.WithSegmentSize(size), wal.WithLogger(logger),
			wal.WithSegmentFiler(&l.encoder), wal.WithMetaStore(segmentMeta{meta, l.failed, l.files}))
		return err
	})
	if err != nil {
		return nil, errors.Join(err, guarded(meta.Close), lazy.close(), spares.close())
	}
	return l, nil
}

// Close implements io.Closer.
func (l *segmentLog) Close() error {
	return errors.Join(l.lazy.close(), l.WAL.Close(), l.spares.close())
}

// segmentFailure is why the newest segment could not be created, nil when it could.
type segmentFailure struct{ atomic.Pointer[error] }

func (f *segmentFailure) note(err error) error {
	if err != nil {
		f.Store(&err)
	} else {
		f.Store(nil)
	}
	return err
}

// StoreLogs implements raft.LogStore.
func (l *segmentLog) StoreLogs(logs []*raft.Log) error {
	err := l.encoder.store(l.WAL, logs)
	if why := l.failed.Load(); why != nil && errors.Is(err, wal.ErrSealed) {
		return fmt.Errorf("make the next segment of the Raft log: %w", *why)
	}
	return err
}

// StoreLog implements raft.LogStore.
func (l *segmentLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// segmentFS and segmentMeta record errors of creating a segment.
type segmentFS struct {
	types.VFS
	failed *segmentFailure
}

// Create implements types.VFS.
func (v segmentFS) Create(dir, name string, size uint64) (types.WritableFile, error) {
	f, err := v.VFS.Create(dir, name, size)
	return f, v.failed.note(err)
}

type segmentMeta struct {
	types.MetaStore
	failed *segmentFailure
	files  *segmentFiles
}

// Load implements types.MetaStore.
func (m segmentMeta) Load(dir string) (types.PersistentState, error) {
	s, err := m.MetaStore.Load(dir)
	m.files.note(s)
	return s, err
}

// CommitState implements types.MetaStore.
func (m segmentMeta) CommitState(s types.PersistentState) error {
	m.files.note(s)
	return m.failed.note(m.MetaStore.CommitState(s))
}

// segmentFiles knows the files of the log. Each takes its whole size on the disk, and raft-wal
// begins a new one at each cut of the log's end, however little the last one holds.
type segmentFiles struct {
	size   int64
	firsts atomic.Pointer[[]uint64] // the first entry of each file, oldest first
}

func (f *segmentFiles) note(s types.PersistentState) {
	firsts := make([]uint64, len(s.Segments))
	for i, info := range s.Segments {
		firsts[i] = info.BaseIndex
	}
	f.firsts.Store(&firsts)
}

// Excess returns the last entry of the oldest file, and the last entry to remove so that files for
// keep bytes remain. Both are 0 while the files are no more than a log of limit bytes needs.
func (s *Log) Excess(limit, keep int64) (oldest, upTo uint64) {
	f := s.files
	if f == nil {
		return 0, 0
	}
	needed := func(bytes int64) int { return int(bytes/f.size) + 2 } // the first and the last one are partly used
	firsts := *f.firsts.Load()
	if len(firsts) <= needed(limit)+1 { // one more is begun while a snapshot is taken
		return 0, 0
	}
	return firsts[1] - 1, firsts[len(firsts)-needed(keep)] - 1
}
