package messagingtest

import (
	"bytes"
	"errors"
	"io"

	"raftmq/fsm"

	"github.com/hashicorp/raft"
)

// Backup is what the folder of a backup holds: the head of a snapshot, and the bytes of the log.
type Backup struct{ Head, Log []byte }

// sink takes a snapshot into memory.
type sink struct {
	raft.SnapshotSink
	bytes bytes.Buffer
}

func (s *sink) Write(p []byte) (int, error) { return s.bytes.Write(p) }
func (s *sink) Close() error                { return nil }

// Backup saves the node's state. No entry may be under way.
func (r *Raft) Backup() (*Backup, error) {
	var head sink
	snapshot, err := r.fsm.Snapshot()
	if err == nil {
		err = snapshot.Persist(&head)
	}
	if err != nil {
		return nil, err
	}
	low, end := r.Store.LogRange()
	log, err := r.Store.LogBytes(low, int(end-low))
	defer log.Release()
	return &Backup{Head: head.bytes.Bytes(), Log: bytes.Join(log.Bufs, nil)}, err
}

// Restore gives a node that has applied nothing the state of a backup.
func (r *Raft) Restore(b *Backup) error {
	saved, err := fsm.ReadSaved(b.Head)
	if err != nil {
		return err
	}
	if len(b.Log) > 0 {
		in, err := r.Store.Install(saved.LogMin, saved.Position.LogEnd)
		if err != nil {
			return err
		}
		if _, err := in.Write(b.Log); err != nil {
			return errors.Join(err, in.Abort())
		}
		if err := in.Commit(saved.Position); err != nil {
			return err
		}
	}
	return r.fsm.Restore(io.NopCloser(bytes.NewReader(b.Head)))
}
