package raftlog

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// snapshotFiles is raft's file store, whose snapshots survive a loss of power: it syncs a
// snapshot's files and the folder that holds the snapshots, but not the names in a snapshot's own
// folder, and Raft gives up the log behind a snapshot as soon as its sink is closed
// (Flush-Before-Truncate).
type snapshotFiles struct {
	*raft.FileSnapshotStore
	dir string
}

// OpenSnapshotFiles opens, or makes, the snapshots in dir/snapshots, of which the newest keep are
// kept. A snapshot whose sink was closed without an error is durable.
func OpenSnapshotFiles(dir string, keep int, logger hclog.Logger) (raft.SnapshotStore, error) {
	files, err := raft.NewFileSnapshotStoreWithLogger(dir, keep, logger)
	if err != nil {
		return nil, fmt.Errorf("open snapshots in %s: %w", dir, err)
	}
	return &snapshotFiles{files, filepath.Join(dir, "snapshots")}, nil
}

// Create implements raft.SnapshotStore.
func (s *snapshotFiles) Create(
	version raft.SnapshotVersion, index, term uint64, configuration raft.Configuration, configurationIndex uint64,
	trans raft.Transport,
) (raft.SnapshotSink, error) {
	inner, err := s.FileSnapshotStore.Create(version, index, term, configuration, configurationIndex, trans)
	if err != nil {
		return nil, err
	}
	return &fileSink{inner, s.dir}, nil
}

// Remove deletes a snapshot. What a crash leaves of it has the name of an unfinished snapshot, which Raft ignores.
func (s *snapshotFiles) Remove(id string) error {
	path := filepath.Join(s.dir, id)
	if err := os.Rename(path, path+".tmp"); err != nil {
		return err
	}
	return os.RemoveAll(path + ".tmp")
}

type fileSink struct {
	raft.SnapshotSink
	dir string
}

// Close implements raft.SnapshotSink.
func (s *fileSink) Close() error {
	if err := s.SnapshotSink.Close(); err != nil {
		return err
	}
	return syncFolders(filepath.Join(s.dir, s.ID()))
}

// WriteSnapshot stores a state as a snapshot of a stopped node, at the index, term and configuration of meta.
func WriteSnapshot(snapshots raft.SnapshotStore, meta raft.SnapshotMeta, state []byte) error {
	_, encoder := raft.NewInmemTransport("") // It writes addresses as they are.
	sink, err := snapshots.Create(raft.SnapshotVersionMax, meta.Index, meta.Term, meta.Configuration,
		meta.ConfigurationIndex, encoder)
	if err != nil {
		return fmt.Errorf("raftlog: create snapshot: %w", err)
	}
	if _, err := sink.Write(state); err != nil {
		return errors.Join(fmt.Errorf("raftlog: write snapshot: %w", err), sink.Cancel())
	}
	if err := sink.Close(); err != nil {
		return fmt.Errorf("raftlog: write snapshot: %w", err)
	}
	return nil
}
