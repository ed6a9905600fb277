package fsm

import (
	"context"
	"errors"
	"fmt"
	"io"

	"raftmq/commitlog/store"
)

// install extends the log to the snapshot's end with the bytes that CatchUp has staged, if any.
func (f *FSM) install(h *head) (err error) {
	if f.cfg.CatchUp == nil {
		return nil
	}
	end := f.cfg.CatchUp.beginInstall()
	defer end()
	st := f.cfg.CatchUp.cfg.Staging
	seal, ok := st.Sealed()
	if !ok || seal.RaftIndex != h.Applied || seal.To != h.Position.LogEnd {
		return nil // the store returns an error if bytes are missing
	}
	if err := st.Resume(); err != nil {
		return err
	}
	if err := f.installStaged(st, seal, h); err != nil {
		if errors.Is(err, store.ErrStaging) || errors.Is(err, errOtherBytes) {
			// the staged bytes are useless; the snapshot is skipped from now on
			return errors.Join(err, st.Clear())
		}
		return err
	}
	return st.Clear()
}

func (f *FSM) installStaged(st *store.Staging, seal store.Seal, h *head) error {
	if _, ok := st.Sealed(); !ok {
		return fmt.Errorf("%w: they end before %d", store.ErrStaging, seal.To)
	}
	from := seal.From
	if !seal.Replaces {
		_, end := f.cfg.Store.LogRange() // entries may have been applied since the bytes were planned
		if end >= h.Position.LogEnd {
			// Flush-Before-Truncate: the staged bytes and these entries both go now.
			return f.cfg.Store.FlushLog()
		}
		var staged summer
		if err := st.CopyTo(from, end, &staged); err != nil {
			return err
		}
		if own, err := f.cfg.Store.LogSum(from, end); err != nil {
			return err
		} else if own != uint32(staged) {
			return fmt.Errorf("%w: [%d, %d)", errOtherBytes, from, end)
		}
		from = end
	}
	in, err := f.cfg.Store.Install(from, h.Position.LogEnd)
	if err != nil {
		return err
	}
	if err := f.writeStaged(st, seal, from, stoppableWriter{in, f.cfg.CatchUp.ctx}); err != nil {
		return errors.Join(err, in.Abort())
	}
	return in.Commit(h.Position)
}

// writeStaged gives the sealed bytes from an offset on to an installation. They stay staged if the disk has room,
// because the next start can then finish an interrupted installation without fetching them again.
func (f *FSM) writeStaged(st *store.Staging, seal store.Seal, from int64, w io.Writer) error {
	logBytes := seal.To - from
	// The consume queues and the key index of small messages can be about as large as their log.
	if f.cfg.Store.HasRoomFor(2*logBytes) || f.dependsOnStaged(seal) {
		return st.CopyTo(from, seal.To, w)
	}
	f.cfg.Logger.Info("disk space is short, so the fetched log bytes are deleted while they are installed; "+
		"after an interruption they are fetched again", "bytes", logBytes)
	return st.MoveTo(from, seal.To, w)
}

// dependsOnStaged reports whether this node has given up its former state for the staged bytes. Without those bytes, it
// could not take part in an election after a crash.
func (f *FSM) dependsOnStaged(seal store.Seal) bool {
	hasEmptiedItsLog := seal.Replaces && f.applied.Load() > 0
	// A node that starts with a leader's snapshot drops its Raft log before the installation.
	isStarting := !f.cfg.CatchUp.hasTransfer()
	return hasEmptiedItsLog || isStarting
}

// stoppableWriter ends an installation, which may take minutes, when the node stops.
type stoppableWriter struct {
	io.Writer
	running context.Context
}

// Write implements io.Writer.
func (w stoppableWriter) Write(p []byte) (int, error) {
	if w.running.Err() != nil {
		return 0, ErrCatchUpClosed
	}
	return w.Writer.Write(p)
}
