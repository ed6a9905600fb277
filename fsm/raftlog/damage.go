package raftlog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime/debug"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	wal "github.com/hashicorp/raft-wal"
	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"
)

// ErrDamaged says that entries that this node may have acknowledged, or its term and vote, are not
// on its disk as they were written. The node no longer takes part in the cluster: it cannot know what it
// has promised (Never-Guess), and nothing is removed from its disk (Never-Clean-Up). It can join
// again as a new member and copy the others' data.
var ErrDamaged = errors.New("raftlog: the Raft log is damaged")

func damaged(format string, args ...any) error {
	return fmt.Errorf("%w: %w", ErrDamaged, fmt.Errorf(format, args...))
}

// asDamage turns an error of reading or opening a store into ErrDamaged if the stored bytes are
// the cause, and not the disk or this process.
func asDamage(err error) error {
	if err == nil || errors.Is(err, ErrDamaged) {
		return err
	}
	for _, bad := range []error{wal.ErrCorrupt, io.EOF, io.ErrUnexpectedEOF, io.ErrShortBuffer, os.ErrNotExist,
		errFault,
		bolterrors.ErrInvalid, bolterrors.ErrChecksum, bolterrors.ErrVersionMismatch, bolterrors.ErrBucketNotFound} {
		if errors.Is(err, bad) {
			return fmt.Errorf("%w: %w", ErrDamaged, err)
		}
	}
	return err
}

// errFault: a library panicked over invalid bytes, or over a page that does not exist.
var errFault = errors.New("invalid bytes")

// guarded runs f, which reads what may be damaged: the stores' libraries panic over some of it, and
// a mapped file that was cut faults.
func guarded(f func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%w: %v", errFault, p)
		}
	}()
	return f()
}

// makeBolt makes an empty raft-boltdb file, unless there is one. A kill or a full disk while bbolt
// writes its first pages leaves a file that it can't open; so the file gets its name when it is
// complete.
func makeBolt(path string) error {
	if _, err := os.Stat(path); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	unnamed := path + ".tmp"
	if err := os.RemoveAll(unnamed); err != nil {
		return err
	}
	b, err := raftboltdb.New(raftboltdb.Options{Path: unnamed})
	if err != nil {
		return err
	}
	if err := b.Close(); err != nil {
		return err
	}
	if err := os.Rename(unnamed, path); err != nil {
		return err
	}
	return syncPath(filepath.Dir(path))
}

// openStable opens the file with term and vote.
func openStable(path string, options *bbolt.Options) (s *raftboltdb.BoltStore, err error) {
	err = guarded(func() error {
		if err := makeBolt(path); err != nil {
			return err
		}
		if s, err = raftboltdb.New(raftboltdb.Options{Path: path, BoltOptions: options}); err != nil {
			return err
		}
		_, err = Term(s)
		return err
	})
	if err != nil {
		if s != nil {
			_ = guarded(s.Close)
		}
		return nil, asDamage(fmt.Errorf("raftlog: open stable store %s: %w", path, err))
	}
	return s, nil
}

// checkState checks that the log, the term, the snapshots and what was applied agree, before Raft uses them.
func (s *Log) checkState(stable Stable) error {
	first, last, rangeErr := s.Range()
	term, termErr := Term(stable)
	meta, err := s.NewestSnapshot()
	if err = cmp.Or(rangeErr, termErr, err); err != nil {
		return err
	}
	snapshot, newest, applied := meta.Index, meta.Term, s.cfg.Applied
	if last > 0 {
		l, err := s.Entry(last)
		if err != nil {
			return err
		}
		newest = max(newest, l.Term)
	}
	switch {
	case last > 0 && first > snapshot+1:
		return damaged("the log in %s starts at entry %d, and no usable snapshot covers what came before (the "+
			"newest is at entry %d)", s.cfg.Dir, first, snapshot)
	case max(last, snapshot) == 0 && applied > 0:
		return damaged("its Raft log in %s is gone, and this node has applied entries up to %d", s.cfg.Dir, applied)
	case max(last, snapshot) < applied:
		return damaged("log and snapshots in %s end at entry %d, and this node has applied entries up to %d", s.cfg.Dir,
			max(last, snapshot), applied)
	case term < newest:
		return damaged("%s has entries of term %d and stable.db knows only term %d: the vote is lost", s.cfg.Dir,
			newest, term)
	}
	return nil
}

// Check reads the whole log from the disk and compares each entry with its checksum. ErrDamaged names the first entry
// that differs. pace gets the size of each entry and may wait; its error ends the check. The log may grow and be
// compacted meanwhile.
func (s *Log) Check(ctx context.Context, pace func(ctx context.Context, bytes int64) error) error {
	first, last := s.Bounds()
	for i := first; i <= last && last > 0; i++ {
		var l raft.Log
		if err := s.read(i, &l); err != nil {
			if now, end := s.Bounds(); i < now || i > end {
				continue // It was compacted or cut meanwhile.
			}
			if errors.Is(err, ErrDamaged) {
				return err
			}
			return fmt.Errorf("raftlog: read log entry %d: %w", i, err)
		}
		if err := pace(ctx, EntrySize(&l)); err != nil {
			return err
		}
	}
	return nil
}
