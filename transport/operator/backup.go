package operator

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"path/filepath"

	"raftmq/fsm"
	"raftmq/fsm/backup"
	"raftmq/transport/api"
)

// A node serves a backup from the data of its own recovery: a snapshot's head, which is the tables
// and the log's position at one applied index, and the log bytes up to there. Nothing is copied or
// held for it, and it needs no leader.

// backupStart takes a snapshot and returns its position.
func (o *Service) backupStart(context.Context, api.Empty) (api.BackupStart, error) {
	if !o.cfg.Peers.CaughtUp() {
		return api.BackupStart{}, fmt.Errorf("%w: this node has not caught up: ask another node", ErrRefused)
	}
	if err := o.cfg.Raft.Snapshot(); err != nil {
		return api.BackupStart{}, err
	}
	list, err := o.cfg.Snapshots.List()
	if err != nil {
		return api.BackupStart{}, err
	}
	_, end := o.cfg.Store.LogRange()
	for _, meta := range list {
		raw, err := o.readHead(meta.ID)
		if err != nil {
			return api.BackupStart{}, err
		}
		saved, err := fsm.ReadSaved(raw)
		if err != nil {
			return api.BackupStart{}, fmt.Errorf("snapshot %s: %w", meta.ID, err)
		}
		if saved.Position.LogEnd > end {
			continue // from a peer, and not installed yet
		}
		s := saved.Settings
		return api.BackupStart{
			NodeID:        o.cfg.Self.NodeID,
			Version:       o.cfg.Self.Version,
			BrokerGroupID: s.BrokerGroupID,
			ClusterName:   s.ClusterName,
			BrokerName:    s.BrokerName,
			SegmentSize:   s.SegmentSize,
			Level:         int(saved.Level),
			Millis:        o.cfg.Now().UnixMilli(),
			Snapshot:      meta.ID,
			Index:         meta.Index,
			Term:          meta.Term,
			StateBytes:    int64(len(raw)),
			StateCRC:      fmt.Sprintf("%08x", crc32.Checksum(raw, crc32.MakeTable(crc32.Castagnoli))),
			LogMin:        saved.LogMin,
			LogEnd:        saved.Position.LogEnd,
		}, nil
	}
	return api.BackupStart{}, errors.New("this node has nothing to back up yet")
}

func (o *Service) readHead(id string) ([]byte, error) {
	if id == "" || filepath.Base(id) != id {
		return nil, fmt.Errorf("%q is not the id of a snapshot", id)
	}
	_, r, err := o.cfg.Snapshots.Open(id)
	if err != nil {
		return nil, err
	}
	raw, err := io.ReadAll(r)
	return raw, errors.Join(err, r.Close())
}

// statePart is how many bytes of the tables one answer has at most.
const statePart = 8 << 20

// backupState serves api.GetBackupState. A snapshot is kept until the one after the next.
func (o *Service) backupState(_ context.Context, req api.BackupState) (api.Raw, error) {
	raw, err := o.readHead(req.Snapshot)
	if err == nil && (req.Offset < 0 || req.Offset > int64(len(raw))) {
		err = fmt.Errorf("offset %d of %d bytes", req.Offset, len(raw))
	}
	if err != nil {
		return nil, fmt.Errorf("snapshot %s: %w", req.Snapshot, err)
	}
	raw = raw[req.Offset:]
	return raw[:min(len(raw), statePart)], nil
}

// backupStatus is nil for a node without a continuous backup.
func backupStatus(b backup.Status) *api.BackupStatus {
	if b.Place == "" {
		return nil
	}
	s := &api.BackupStatus{Place: b.Place, IntervalMillis: b.Interval.Milliseconds(), AgeMillis: -1, Point: b.Point}
	s.Notes = b.Notes
	if b.Age >= 0 {
		s.AgeMillis = b.Age.Milliseconds()
	}
	if b.Err != nil {
		s.Error = b.Err.Error()
	}
	return s
}
