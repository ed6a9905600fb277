package fsm

import (
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
)

// Mark is this node's state at a command.Mark. Equal replicas have equal marks (Same-Bytes, Deterministic-Apply).
type Mark struct {
	ID    string
	Index uint64 // of the entry
	// Position is the store's at the mark, which may be in the middle of an entry: it includes the
	// effects of the commands before the mark.
	Position store.Position
	// Tables encodes what the tables held at the mark. It may be called later and from any goroutine.
	Tables func() ([]byte, error)
}

func (f *FSM) mark(c command.Command) error {
	m, err := command.DecodeJSON[command.Mark](c)
	if err == nil && f.cfg.OnMark != nil {
		f.cfg.OnMark(func() Mark {
			return Mark{ID: m.ID, Index: f.log.index, Position: f.cfg.Store.Position(), Tables: f.cfg.Tables.Capture()}
		})
	}
	return err
}
