package raftlog

import (
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	wal "github.com/hashicorp/raft-wal"
	walfs "github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/types"
	bolterrors "go.etcd.io/bbolt/errors"

	"raftmq/commitlog/mistake"
)

// Log is a raft.LogStore over the durable one. It keeps the newest entries in memory, bounded by
// bytes (an entry may have megabytes, so raft.LogCache's bound by count says nothing), for Apply on
// followers and for replication on the leader; and it counts bytes per entry for compaction.
type Log struct {
	cfg     Config
	backing Entries
	lazy    *lazySync     // nil: what is stored is durable
	files   *segmentFiles // nil: the store is not raft-wal
	// cutting is held while entries are removed, and while a read that has failed is repeated.
	cutting chan struct{}
	// covered is the newest snapshot's last entry when a raft-boltdb log was opened. Up to there
	// entries may lack: earlier builds left a gap before each snapshot that they installed.
	covered uint64

	// start is the first index in the log, 0 when it is empty. raft-wal continues serving entries
	// of its newest segment that were compacted away; until that segment is full a follower far
	// behind would be fed with them, and when it is, no longer. Written with mu held.
	start atomic.Uint64

	mu sync.RWMutex
	// guarded by mu; entries[first..last] form a contiguous window
	entries map[uint64]*raft.Log
	first   uint64
	last    uint64
	size    int64
	// total bytes stored up to and including an index, since open; marks are thinned to one per
	// markEvery bytes so that a long log costs little. The first stands before the log, end is the last index.
	total int64
	marks []mark
	end   uint64
}

type mark struct {
	index uint64
	total int64
}

const markEvery = 1 << 20

func openLog(cfg Config) (*Log, error) {
	cfg.ensureDefaults()
	s := &Log{cfg: cfg, entries: map[uint64]*raft.Log{}, cutting: make(chan struct{}, 1)}
	// One folder is never read by two kinds of log store: an operator who changes --raft-log-store on a
	// folder with data would otherwise start with an empty log and forget what it acknowledged.
	walDir, boltPath := filepath.Join(cfg.Dir, "wal"), filepath.Join(cfg.Dir, "log.db")
	switch {
	case cfg.Entries != nil:
		s.backing = cfg.Entries
	case cfg.Kind == Bolt:
		if _, err := os.Stat(walDir); err == nil {
			return nil, otherKind(walDir, WAL)
		}
		b, err := openBolt(boltPath)
		if err != nil {
			return nil, asDamage(fmt.Errorf("raftlog: open %s: %w", boltPath, err))
		}
		s.backing = b
		snapshot, err := s.NewestSnapshot()
		if err != nil {
			return nil, errors.Join(err, b.Close())
		}
		s.covered = snapshot.Index
	default:
		if _, err := os.Stat(boltPath); err == nil {
			return nil, otherKind(boltPath, Bolt)
		}
		if err := os.MkdirAll(walDir, 0o755); err != nil {
			return nil, fmt.Errorf("raftlog: %w", err)
		}
		if err := checkWAL(walDir, cfg.Applied, cfg.lazyTail || cfg.UnsafeSyncInterval > 0, cfg.Logger); err != nil {
			return nil, err
		}
		var vfs types.VFS = walfs.New()
		if cfg.wrapVFS != nil {
			vfs = cfg.wrapVFS(vfs)
		}
		if cfg.UnsafeSyncInterval > 0 {
			s.lazy = startLazySync(cfg.UnsafeSyncInterval)
		}
		w, err := openWAL(walDir, cfg.SegmentBytes, cfg.Logger.Named("wal"), vfs, s.lazy)
		if err != nil {
			return nil, asDamage(fmt.Errorf("raftlog: open %s: %w", walDir, err))
		}
		s.backing, s.files, w.spares.noSpace = w, w.files, cfg.NoSpace
	}
	if cfg.Wrap != nil {
		s.backing = cfg.Wrap(s.backing)
	}
	if err := s.countExisting(); err != nil {
		_ = s.backing.Close()
		return nil, err
	}
	return s, nil
}

func otherKind(path string, kind Kind) error {
	return mistake.Errorf("raftlog: %s holds this node's Raft log, written with --raft-log-store %s: start the node "+
		"with that value", path, kind)
}

// countExisting estimates the bytes of the log found at start from its newest entries, so that compaction
// does not wait for a whole SnapshotBytes after every restart.
func (s *Log) countExisting() error {
	first, last, err := s.Range()
	if s.start.Store(first); err != nil || last == 0 {
		return err
	}
	const sample = 64
	var sizes []int64 // of one entry in each step, 0 in a gap
	var bytes, n int64
	var l raft.Log
	step := max((last-first)/sample, 1)
	for i := first; i <= last; i += step {
		size := int64(0)
		if err := s.read(i, &l); err == nil {
			size, n = EntrySize(&l)+s.saved(&l), n+1
		} else if !errors.Is(err, raft.ErrLogNotFound) {
			return fmt.Errorf("raftlog: read log entry %d: %w", i, err)
		}
		sizes, bytes = append(sizes, size), bytes+size
	}
	mean := bytes / max(n, 1)
	s.marks = append(s.marks, mark{first - 1, 0})
	for k, size := range sizes {
		i := first + uint64(k)*step
		if size > 0 {
			s.total += mean * int64(min(step, last-i+1))
		}
		s.marks = append(s.marks, mark{min(i+step-1, last), s.total})
	}
	s.end = last
	return nil
}

// openBolt opens a raft-boltdb log.
func openBolt(path string) (b *raftboltdb.BoltStore, err error) {
	err = guarded(func() (err error) {
		if err := makeBolt(path); err != nil {
			return err
		}
		b, err = raftboltdb.New(raftboltdb.Options{Path: path})
		return err
	})
	return b, err
}

// EntrySize returns the approximate size of an entry on disk and on the wire.
func EntrySize(l *raft.Log) int64 { return int64(len(l.Data)) + 64 }

// saved is what compression has taken off an entry. The log counts it too: the time to apply the entry again, and the
// memory of its results, do not shrink with it.
func (s *Log) saved(l *raft.Log) int64 {
	if s.cfg.PlainSize == nil || l.Type != raft.LogCommand {
		return 0
	}
	return int64(max(s.cfg.PlainSize(l.Data)-len(l.Data), 0))
}

// cacheCost is what an entry in memory takes: on the leader Raft's future, which the entry is a part of, the FSM's
// results that hang on it, and the map's slot.
func (s *Log) cacheCost(l *raft.Log) int64 { return int64(cap(l.Data)) + s.saved(l) + 512 }

// FirstIndex implements raft.LogStore.
func (s *Log) FirstIndex() (uint64, error) { return s.backing.FirstIndex() }

// LastIndex implements raft.LogStore.
func (s *Log) LastIndex() (uint64, error) { return s.backing.LastIndex() }

// Empty reports whether the log has no entry, without reading the disk.
func (s *Log) Empty() bool { return s.start.Load() == 0 }

// FollowsSnapshot reports whether the newest snapshot ends with this entry, and the log begins with the next one.
func (s *Log) FollowsSnapshot(index, term uint64) bool {
	if index == 0 || s.start.Load() != index+1 {
		return false
	}
	snapshot, err := s.NewestSnapshot()
	return err == nil && snapshot.Index == index && snapshot.Term == term
}

// IsMonotonic implements raft.MonotonicLogStore: Raft drops the whole log when it installs a
// snapshot. raft-boltdb accepts a log with a gap, but a gap cannot be distinguished from lost
// entries.
func (s *Log) IsMonotonic() bool { return true }

// GetLog implements raft.Kind: raft.ErrLogNotFound for what was compacted away.
func (s *Log) GetLog(index uint64, l *raft.Log) error {
	if start := s.start.Load(); start == 0 || index < start {
		return raft.ErrLogNotFound
	}
	s.mu.RLock()
	e, ok := s.entries[index]
	s.mu.RUnlock()
	if ok {
		*l = *e
		return nil
	}
	return s.read(index, l)
}

// read takes an entry from the durable store, and compares it with its checksum: ErrDamaged when
// it differs from what was stored. raft-wal may close a file under a reader when entries are removed,
// so only a read that fails while none are being removed shows damage.
func (s *Log) read(index uint64, l *raft.Log) error {
	err := s.readOnce(index, l)
	if !errors.Is(err, ErrDamaged) && !errors.Is(err, os.ErrClosed) {
		return err
	}
	s.cutting <- struct{}{}
	defer func() { <-s.cutting }()
	return s.readOnce(index, l)
}

func (s *Log) readOnce(index uint64, l *raft.Log) error {
	err := guarded(func() error { return s.backing.GetLog(index, l) })
	if err == nil {
		err = checkEntry(index, l)
	}
	if err == nil {
		return nil
	}
	if first, last := s.Bounds(); last > 0 && index < first { // compacted while it was read
		return raft.ErrLogNotFound
	}
	if errors.Is(err, ErrDamaged) {
		return err
	}
	if errors.Is(err, raft.ErrLogNotFound) {
		if first, last := s.Bounds(); index < first || index > last || last == 0 {
			return err
		}
		if index <= s.covered {
			return err
		}
		return damaged("entry %d is not there", index)
	}
	var errno syscall.Errno
	if errors.As(err, &errno) || errors.Is(err, wal.ErrClosed) || errors.Is(err, bolterrors.ErrDatabaseNotOpen) ||
		errors.Is(err, bolterrors.ErrTxClosed) {
		return asDamage(err) // the disk's, or this process's, but for a file that is gone
	}
	return fmt.Errorf("%w: entry %d: %w", ErrDamaged, index, err) // a library could not parse the stored bytes
}

// Bounds is Range for callers that treat a log that cannot be read as empty.
func (s *Log) Bounds() (first, last uint64) {
	first, last, _ = s.Range()
	return first, last
}

// StoreLog implements raft.LogStore.
func (s *Log) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.Kind: durable when it returns nil.
func (s *Log) StoreLogs(logs []*raft.Log) error {
	if err := s.backing.StoreLogs(withSums(logs)); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(logs) > 0 {
		s.start.CompareAndSwap(0, logs[0].Index)
	}
	for _, l := range logs {
		s.addLocked(l)
	}
	return nil
}

func (s *Log) addLocked(l *raft.Log) {
	if len(s.entries) > 0 && l.Index != s.last+1 {
		s.dropLocked()
	}
	if len(s.entries) == 0 {
		s.first = l.Index
	}
	s.entries[l.Index], s.last = l, l.Index
	s.size += s.cacheCost(l)
	for s.size > s.cfg.CacheBytes && s.first < s.last {
		s.size -= s.cacheCost(s.entries[s.first])
		delete(s.entries, s.first)
		s.first++
	}
	if len(s.marks) == 0 {
		s.marks = append(s.marks, mark{l.Index - 1, s.total})
	}
	s.total += EntrySize(l) + s.saved(l)
	s.end = l.Index
	if s.total-s.marks[len(s.marks)-1].total >= markEvery {
		s.marks = append(s.marks, mark{l.Index, s.total})
	}
}

func (s *Log) dropLocked() {
	clear(s.entries)
	s.size, s.first, s.last = 0, 0, 0
}

// DeleteRange implements raft.LogStore.
func (s *Log) DeleteRange(from, to uint64) error {
	s.cutting <- struct{}{}
	defer func() { <-s.cutting }()
	s.mu.Lock()
	if to >= s.first {
		s.dropLocked() // a conflicting suffix, or compaction up to the newest: rare, read them again
	}
	s.dropMarksLocked(from, to)
	s.mu.Unlock()
	if err := s.backing.DeleteRange(from, to); err != nil {
		return err
	}
	// Raft compacts beside its appends: an entry that comes to an emptied log either is here
	// already, or sets start behind this.
	s.mu.Lock()
	defer s.mu.Unlock()
	first, err := s.backing.FirstIndex()
	if err != nil {
		return fmt.Errorf("raftlog: read log: %w", err)
	}
	s.start.Store(first)
	return nil
}

// dropMarksLocked counts entries as gone, a prefix or a suffix.
func (s *Log) dropMarksLocked(from, to uint64) {
	if to >= s.end && from > s.start.Load() { // a suffix
		s.total, s.end = s.estimateTotalLocked(from-1), from-1
		s.marks = slices.DeleteFunc(s.marks, func(m mark) bool { return m.index >= from })
		return // the first stays: the log continues behind its start
	}
	gone := mark{to, s.totalAtLocked(to)}
	s.marks = slices.Insert(slices.DeleteFunc(s.marks, func(m mark) bool { return m.index <= to }), 0, gone)
}

// BytesSince returns approximately how many bytes the entries after index have.
func (s *Log) BytesSince(index uint64) int64 {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.total - s.totalAtLocked(index)
}

func (s *Log) totalAtLocked(index uint64) int64 {
	if index >= s.end {
		return s.total
	}
	for i := len(s.marks) - 1; i >= 0; i-- {
		if i == 0 || s.marks[i].index <= index {
			return s.marks[i].total
		}
	}
	return 0
}

// estimateTotalLocked is totalAtLocked with a share of the bytes between the two marks around index.
func (s *Log) estimateTotalLocked(index uint64) int64 {
	above := mark{s.end, s.total}
	for _, below := range slices.Backward(s.marks) {
		if below.index <= index && index < above.index {
			return below.total + (above.total-below.total)*int64(index-below.index)/int64(above.index-below.index)
		}
		above = below
	}
	return s.totalAtLocked(index)
}

// IndexBehind returns approximately the index after which the log has so many bytes, or 0 if it is shorter. For no
// bytes it returns the last index or a later one.
func (s *Log) IndexBehind(bytes int64) uint64 {
	if bytes <= 0 {
		return math.MaxUint64
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	for i := len(s.marks) - 1; i >= 0; i-- {
		if s.total-s.marks[i].total >= bytes {
			return s.marks[i].index
		}
	}
	return 0
}

// Close closes the durable store.
func (s *Log) Close() error { return s.backing.Close() }
