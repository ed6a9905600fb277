package raftlog

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/segment"
	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"
)

var (
	// ErrInUse says that a running process uses the folder.
	ErrInUse = errors.New("raftlog: the folder is in use by a running node")
	// ErrNotEmpty says that the folder has Raft's state already.
	ErrNotEmpty = errors.New("raftlog: the folder is not empty")
)

// KindIn returns the kind of log that a folder holds.
func KindIn(dir string) Kind {
	if _, err := os.Stat(filepath.Join(dir, "log.db")); err == nil {
		return Bolt
	}
	return WAL
}

// Exists reports whether a folder holds any file of a log, or a term and vote.
func Exists(dir string) bool {
	return slices.ContainsFunc([]string{stableFile, "wal", "log.db", unsafeMark}, func(name string) bool {
		_, err := os.Lstat(filepath.Join(dir, name))
		return err == nil
	})
}

// HasEntry reports whether the log in a folder has an entry. It returns ErrDamaged if a file of the log is missing.
// Before Open.
func HasEntry(dir string, index uint64) (bool, error) {
	if KindIn(dir) == WAL {
		if err := checkAllFiles(filepath.Join(dir, "wal")); err != nil {
			return false, err
		}
	}
	_, unmarked := os.Stat(filepath.Join(dir, unsafeMark))
	log, err := openLog(Config{Dir: dir, Kind: KindIn(dir), lazyTail: unmarked == nil})
	if err != nil {
		return false, err
	}
	first, last, err := log.Range()
	return first <= index && index <= last, errors.Join(err, log.Close())
}

// checkAllFiles finds the missing files that opening a raft-wal log would create again as empty files.
func checkAllFiles(dir string) error {
	if _, err := os.Stat(filepath.Join(dir, metadb.FileName)); errors.Is(err, os.ErrNotExist) {
		return damaged("%s is gone", filepath.Join(dir, metadb.FileName))
	}
	state, err := listWAL(dir, nil)
	if err != nil {
		return err
	}
	if err := nameSegments(dir, state.Segments); err != nil {
		return err
	}
	for _, info := range state.Segments {
		path := filepath.Join(dir, segment.FileName(info))
		if _, err := os.Stat(path); errors.Is(err, os.ErrNotExist) {
			return damaged("%s is gone", path)
		}
	}
	return nil
}

// WithStopped opens the stores in the folder of a stopped node, calls f, and closes them.
func WithStopped(dir string, snapshots raft.SnapshotStore, f func(*Log, Stable) error) error {
	path := filepath.Join(dir, stableFile)
	if _, err := os.Stat(path); err != nil {
		return fmt.Errorf("raftlog: no Raft folder: %w", err)
	}
	stable, err := openStable(path, &bbolt.Options{Timeout: time.Second})
	if errors.Is(err, bolterrors.ErrTimeout) {
		return fmt.Errorf("%w: %s", ErrInUse, dir)
	}
	if err != nil {
		return err
	}
	log, err := openLog(Config{Dir: dir, Kind: KindIn(dir), Snapshots: snapshots})
	if err != nil {
		return errors.Join(err, stable.Close())
	}
	return errors.Join(f(log, stable), log.Close(), stable.Close())
}

// Begin stores a term in a folder that has no Raft state yet.
func Begin(dir string, term uint64) error {
	path := filepath.Join(dir, stableFile)
	if _, err := os.Stat(path); !errors.Is(err, os.ErrNotExist) {
		return errors.Join(fmt.Errorf("%w: %s", ErrNotEmpty, path), err)
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return fmt.Errorf("raftlog: %w", err)
	}
	stable, err := openStable(path, nil)
	if err != nil {
		return err
	}
	if err := errors.Join(stable.SetUint64(KeyCurrentTerm, term), stable.Close()); err != nil {
		return fmt.Errorf("raftlog: save term %d: %w", term, err)
	}
	return nil
}

// Read visits the entries of a log in order from an index on, committed or not. dir must be a copy of a node's folder,
// because opening a log writes to it. It is an error if the log begins after from: the entries between were compacted.
func Read(dir string, from uint64, visit func(*raft.Log) error) (err error) {
	s, err := openLog(Config{Dir: dir, Kind: KindIn(dir)})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	first, last, err := s.Range()
	if last > 0 && from < first {
		return fmt.Errorf("raftlog: the log in %s begins with entry %d, but entry %d is needed", dir, first, from)
	}
	for i := from; i <= last && last > 0 && err == nil; i++ {
		var l raft.Log
		if l, err = s.Entry(i); err == nil {
			err = visit(&l)
		}
	}
	return err
}

// Probe writes, syncs and reads an entry in a log of the configured kind, in a folder of its own inside cfg.Dir. It may
// hang as long as the disk does.
func Probe(cfg Config) error {
	dir := filepath.Join(cfg.Dir, "probe")
	if err := errors.Join(os.RemoveAll(dir), os.MkdirAll(dir, 0o755)); err != nil {
		return fmt.Errorf("raftlog: probe: %w", err)
	}
	defer os.RemoveAll(dir)
	s, err := openLog(Config{Dir: dir, Kind: cfg.Kind, SegmentBytes: 1 << 20, Wrap: cfg.Wrap})
	if err == nil {
		defer s.Close()
		err = s.StoreLog(&raft.Log{Index: 1, Term: 1, Data: make([]byte, 64<<10)})
	}
	if err == nil {
		err = s.read(1, new(raft.Log))
	}
	if err != nil {
		return fmt.Errorf("raftlog: probe: %w", err)
	}
	return nil
}
