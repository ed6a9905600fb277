package fsm

import (
	"fmt"

	"raftmq/fsm/command"
	"raftmq/fsm/metadata"

	"github.com/hashicorp/raft"
)

// Founding applies the first entries of a Raft log, up to the one that fixes the cluster's settings. It needs no store,
// since no message is accepted before that.
type Founding struct{ tables *metadata.Tables }

// NewFounding begins with empty tables.
func NewFounding() Founding { return Founding{metadata.New()} }

// Apply applies the next entry with commands. Once the cluster is formed, it returns the head of a snapshot.
func (f Founding) Apply(l *raft.Log) ([]byte, error) {
	reader, err := command.NewReader(l.Data)
	for more := true; err == nil && more; {
		var c command.Command
		if c, more, err = reader.Next(); err == nil && more {
			_, err = f.tables.Apply(c, nil)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("fsm: apply entry %d of term %d: %w", l.Index, l.Term, err)
	}
	if _, formed := f.tables.Settings(); !formed {
		return nil, nil
	}
	exported, err := f.tables.Export()
	if err != nil {
		return nil, err
	}
	return appendHead(nil, &head{Version: snapshotVersion, Applied: l.Index, Term: l.Term, Tables: exported})
}
