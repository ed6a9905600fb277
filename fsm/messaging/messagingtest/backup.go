package messagingtest

import (
	"bytes"
	"context"
	"errors"
	"io"

	"raftmq/fsm"
)

// Backup is what the folder of a backup holds: the head of a snapshot, and the bytes of the log.
type Backup struct{ Head, Log []byte }

// Backup saves the node's state as the continuous backup does. No entry may be under way.
func (r *Raft) Backup() (*Backup, error) {
	_, encode, err := r.fsm.Capture(context.Background())
	if err != nil {
		return nil, err
	}
	head, err := encode()
	if err != nil {
		return nil, err
	}
	low, end := r.Store.LogRange()
	log, err := r.Store.LogBytes(low, int(end-low))
	defer log.Release()
	return &Backup{Head: head, Log: bytes.Join(log.Bufs, nil)}, err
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

// FSM returns the state machine, from which a continuous backup takes its moments.
func (r *Raft) FSM() *fsm.FSM { return r.fsm }
