// Package datadir manages a replica's data folder as a whole. It locks the folder and knows whose it is, and it changes
// the folder of a stopped replica: it sets data aside, restores a backup, and recovers a cluster from one node.
//
//	node.json  whose folder this is (Identity)
//	store/     commit log, queues and key index (package store)
//	raft/      Raft log, term and vote, snapshots (packages raftlog and raftnode)
//	aside/     data that was damaged or differed from the majority's
//
// The Raft log, term and vote may be in a second folder instead (raftdir.go).
package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"raftmq/commitlog/mappedfile"
	"raftmq/commitlog/platform"
	"raftmq/commitlog/store"
	"raftmq/fsm/raftlog"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

const (
	storePart = "store"
	raftPart  = "raft"
	// snapshotsPart and stagingPart are inside raftPart.
	snapshotsPart = "snapshots"
	stagingPart   = "staging"
)

// Dir is the path of a data folder.
type Dir string

// Store returns the folder of the message store.
func (d Dir) Store() string { return d.join(storePart) }

// Raft returns the folder of Raft's snapshots. See RaftLog for its other files.
func (d Dir) Raft() string { return d.join(raftPart) }

func (d Dir) join(names ...string) string { return filepath.Join(string(d), filepath.Join(names...)) }

func (d Dir) has(name string) bool {
	_, err := os.Stat(d.join(name))
	return err == nil
}

// BelongsToNode reports whether a node has ever been started with this folder.
func (d Dir) BelongsToNode() bool { return d.has(identityFile) }

// wrap names the folder in an error.
func (d Dir) wrap(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("--data-dir %s: %w", d, err)
}

// Folder is the data folder of a running replica.
type Folder struct {
	Dir
	// Lock keeps other processes out. Closing it has no effect once the store has taken it over.
	Lock     *store.Lock
	raftLock *store.Lock // of --raft-dir

	mu sync.Mutex
	id Identity
}

// Open locks a data folder and reads whose it is. A new folder gets the names and the segment size of fresh, whose
// RaftDir is --raft-dir. The lock comes first, because anything else that is opened there could harm the process that
// has the folder. Only a new folder gets its identity before the lock.
func Open(d Dir, fresh Identity) (_ *Folder, err error) {
	f := &Folder{Dir: d}
	if d.has(storePart) {
		if f.Lock, err = store.LockFolder(d.Store()); err != nil {
			return nil, d.wrap(err)
		}
	}
	if err = d.check(fresh.RaftDir); err == nil {
		f.raftLock, err = lockRaftDir(fresh.RaftDir)
	}
	if err == nil {
		f.id, err = d.openIdentity(fresh)
	}
	if err == nil && f.Lock == nil {
		f.Lock, err = store.LockFolder(d.Store())
	}
	if err != nil {
		_ = f.Close()
		return nil, err
	}
	return f, nil
}

// Close gives back the locks that the store has not taken over.
func (f *Folder) Close() error { return errors.Join(f.Lock.Close(), f.raftLock.Close()) }

// Identity returns the present content of node.json.
func (f *Folder) Identity() Identity {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.id
}

// Change saves the identity if apply changes it.
func (f *Folder) Change(apply func(*Identity)) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	next := f.id
	if apply(&next); next == f.id {
		return nil
	}
	if err := f.save(next); err != nil {
		return err
	}
	f.id = next
	return nil
}

// Staging is the folder for the log bytes that the node fetches while it catches up.
func (d Dir) Staging() string { return d.join(raftPart, stagingPart) }

// OpenSnapshots opens Raft's snapshots, of which the newest two are kept.
func (d Dir) OpenSnapshots(logger hclog.Logger) (raft.SnapshotStore, error) {
	return raftlog.OpenSnapshotFiles(d.Raft(), 2, logger)
}

// RemoveUnfinishedSnapshots removes the snapshots that a killed process was taking or receiving. Raft never finishes or
// removes them. The folder's lock ensures that no other process is writing one.
func (f *Folder) RemoveUnfinishedSnapshots(logger hclog.Logger) error {
	unfinished, err := filepath.Glob(f.join(raftPart, snapshotsPart, "*.tmp"))
	if err != nil {
		return fmt.Errorf("list unfinished snapshots: %w", err)
	}
	for _, path := range unfinished {
		if err := os.RemoveAll(path); err != nil {
			return fmt.Errorf("remove an unfinished snapshot: %w", err)
		}
		logger.Info("removed a snapshot that was not finished when the process ended", "folder", path)
	}
	return nil
}

// IsPublic reports whether every user of the machine can read the messages in the folder.
func (d Dir) IsPublic() bool {
	for _, dir := range []string{string(d), d.Store()} {
		if st, err := os.Stat(dir); err != nil || st.Mode().Perm()&0o001 == 0 {
			return false
		}
	}
	return true
}

// Probe tests whether the disks accept writes again, in the Raft log's folder and in the store's.
func (d Dir) Probe(raftDir string) error {
	log := d.RaftLog(raftDir)
	return errors.Join(raftlog.Probe(raftlog.Config{Dir: log, Kind: raftlog.KindIn(log)}), d.ProbeStore())
}

// ProbeStore writes and syncs a file in the store's folder. It may hang as long as the disk does.
func (d Dir) ProbeStore() error {
	f, err := os.CreateTemp(d.Store(), "probe-*.tmp")
	if err != nil {
		return err
	}
	_, err = f.Write(make([]byte, 64<<10))
	return errors.Join(err, f.Sync(), f.Close(), os.Remove(f.Name()))
}

// DropCaches makes the next reads come from the device, because after a failed fsync the kernel may still show pages
// that were never written. The kernel also reports each failed write-back once, at the file's next fsync. DropCaches
// consumes these reports; otherwise the replica would fail with one of them each time it is opened. Recovery then finds
// what was lost, and an error that persists occurs again.
func (d Dir) DropCaches(raftDir string) {
	drop := func(path string, _ fs.DirEntry) {
		if f, err := os.Open(path); err == nil {
			_ = f.Sync()
			_ = platform.DropCache(f, 0, 0)
			_ = f.Close()
		}
	}
	d.walk("", drop)
	if raftDir != "" {
		Dir(raftDir).walk(raftPart, drop)
	}
}

// StoreBytes returns the approximate size of the store's files.
func (d Dir) StoreBytes() (sum int64) {
	d.walk(storePart, func(_ string, e fs.DirEntry) {
		if info, err := e.Info(); err == nil {
			sum += info.Size()
		}
	})
	return sum
}

// walk visits the regular files below a part of the folder and skips what cannot be read.
func (d Dir) walk(part string, visit func(path string, e fs.DirEntry)) {
	_ = filepath.WalkDir(d.join(part), func(path string, e fs.DirEntry, err error) error {
		if err == nil && e.Type().IsRegular() {
			visit(path, e)
		}
		return nil
	})
}

func syncDir(path string) error { return mappedfile.OS{}.SyncDir(path) }
