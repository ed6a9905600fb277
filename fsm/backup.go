package fsm

import (
	"bytes"
	"fmt"

	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
)

// Saved describes the head of a snapshot for tools that store it outside of a node: a backup is a
// head and the log bytes [LogMin, Position.LogEnd) of the same cluster.
type Saved struct {
	Applied, Term uint64
	LogMin        int64
	Position      store.Position
	Settings      command.Settings
	Level         command.Level
	Tables        *metadata.Tables
}

// ReadSaved checks a head and describes it. It returns ErrSnapshot when the head is damaged or
// followed by other bytes, ErrSnapshotVersion or command.ErrUnknown when only a newer raftmq can
// read it.
func ReadSaved(raw []byte) (Saved, error) {
	h, tables, err := readSaved(raw)
	if err != nil {
		return Saved{}, err
	}
	return h.describe(tables)
}

func (h *head) describe(tables *metadata.Tables) (Saved, error) {
	settings, ok := tables.Settings()
	if !ok {
		return Saved{}, fmt.Errorf("%w: it has no cluster settings", ErrSnapshot)
	}
	return Saved{
		Applied:  h.Applied,
		Term:     h.Term,
		LogMin:   h.LogMin,
		Position: h.Position,
		Settings: settings,
		Level:    tables.Level(),
		Tables:   tables,
	}, nil
}

func readSaved(raw []byte) (*head, *metadata.Tables, error) {
	h, n, err := readHead(bytes.NewReader(raw))
	if err != nil {
		return nil, nil, err
	}
	if n != int64(len(raw)) {
		return nil, nil, fmt.Errorf("%w: %d bytes behind its head", ErrSnapshot, int64(len(raw))-n)
	}
	if h.LogMin < 0 || h.LogMin > h.Position.LogEnd {
		return nil, nil, fmt.Errorf("%w: log from %d to %d", ErrSnapshot, h.LogMin, h.Position.LogEnd)
	}
	tables := metadata.New()
	if err := tables.Import(h.Tables); err != nil {
		return nil, nil, err
	}
	return h, tables, nil
}

// Save returns the head of a snapshot of tables and log that no cluster has had yet: those of another broker.
func Save(tables *metadata.Tables, logMin int64, at store.Position) ([]byte, error) {
	exported, err := tables.Export()
	if err != nil {
		return nil, err
	}
	return appendHead(nil, &head{
		Version:  snapshotVersion,
		Applied:  at.RaftIndex,
		Term:     at.RaftTerm,
		LogMin:   logMin,
		Position: at,
		Tables:   exported,
	})
}

// Detach returns the head for a new cluster, with the given id, that begins with the same messages,
// topics, groups and offsets, but without the former cluster's nodes.
func Detach(raw []byte, clusterID string, overrides metadata.Overrides) ([]byte, error) {
	return changeSaved(raw, func(t *metadata.Tables) error {
		t.Override(overrides)
		return t.Detach(clusterID)
	})
}

// Rename returns the head with another cluster id, and nothing else changed.
func Rename(raw []byte, clusterID string) ([]byte, error) {
	return changeSaved(raw, func(t *metadata.Tables) error { return t.Rename(clusterID) })
}

func changeSaved(raw []byte, change func(*metadata.Tables) error) ([]byte, error) {
	h, tables, err := readSaved(raw)
	if err != nil {
		return nil, err
	}
	if err := change(tables); err != nil {
		return nil, err
	}
	if h.Tables, err = tables.Export(); err != nil {
		return nil, err
	}
	return appendHead(nil, h)
}
