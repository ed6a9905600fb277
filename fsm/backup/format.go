// Package backup has the format of backups, the Target that keeps them, the Transfer that copies a cluster there, and
// the leader's continuous backup. Package datadir restores them. DESIGN.md gives the reasons.
package backup

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"path/filepath"
	"strconv"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/objects"
)

// A manifest describes one moment of a cluster. It is part of each point (point.go). The import, and releases before
// points, write a folder with just one:
//
//	backup.json             the manifest; the backup is whole when it is there, and is what it says
//	snapshot-<index>        the replicated tables and the log's position at that Raft index
//	                        (package fsm, head of a snapshot); "-<checksum>" follows when the former backup
//	                        has other bytes for the same index
//	commitlog/<offset>      log bytes from that offset on, 20 digits, up to the segment's or the log's end
//	cluster.json            whose backup this is, also while the first one is under way
const (
	ManifestFile = "backup.json"
	ClusterFile  = "cluster.json"
	LogDir       = objects.SegmentDir
	Format       = "raftmq backup"
	Version      = 1

	snapshotPrefix = "snapshot-"
)

var (
	// errBackup: the folder holds no backup, or a damaged one.
	errBackup = errors.New("no whole backup")
	// errBackupVersion: a newer raftmq wrote it.
	errBackupVersion = errors.New("the backup was written by a newer raftmq")
)

// Manifest is backup.json, and without its parts cluster.json.
type Manifest struct {
	Format  string `json:"format"`
	Version int    `json:"version"`

	BrokerGroupID string `json:"clusterId"`
	ClusterName   string `json:"clusterName"`
	BrokerName    string `json:"brokerName"`
	SegmentSize   int64  `json:"mappedFileSizeCommitLog"`

	ID            string        `json:"id,omitempty"`    // random, of this backup
	Point         string        `json:"point,omitempty"` // its name; "" unless it is a point or the copy of one
	Time          time.Time     `json:"time,omitzero"`
	Node          string        `json:"node,omitempty"`
	RaftmqVersion string        `json:"raftmqVersion,omitempty"`
	Level         command.Level `json:"level,omitempty"`
	RaftIndex     uint64        `json:"raftIndex,omitempty"`
	RaftTerm      uint64        `json:"raftTerm,omitempty"`
	LogMin        int64         `json:"logMin"`
	LogEnd        int64         `json:"logEnd"`
	Snapshot      File          `json:"snapshot,omitzero"`
	Segments      []File        `json:"segments,omitempty"`
	KeepMillis    *int64        `json:"keepMillis,omitempty"` // see Keep; releases before 0.5 do not write it
	Ledger        ledger        `json:"ledger,omitzero"`
}

// File is one file; Length may be less than the file has, when a later backup was begun.
type File struct {
	Name   string `json:"name"`
	Offset int64  `json:"offset,omitempty"` // physical, of a segment
	Length int64  `json:"length"`
	CRC32C string `json:"crc32c"` // 8 hex digits
}

func (f File) end() int64 { return f.Offset + f.Length }

func (f File) contains(other File) bool { return f.Offset <= other.Offset && other.end() <= f.end() }

func (f File) overlaps(from, to int64) bool { return max(f.Offset, from) < min(f.end(), to) }

func (f File) sum() uint32 {
	sum, _ := strconv.ParseUint(f.CRC32C, 16, 32) // Anything else matches no bytes but by chance.
	return uint32(sum)
}

// sealed is what is written: the manifest and the checksum of its bytes.
type sealed struct {
	Manifest json.RawMessage `json:"manifest"`
	CRC32C   string          `json:"crc32c"`
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Sum is the checksum of a file or a manifest as it is written.
func Sum(b []byte) string { return FormatSum(crc32.Checksum(b, castagnoli)) }

// FormatSum is a CRC-32C as a manifest has it.
func FormatSum(sum uint32) string { return fmt.Sprintf("%08x", sum) }

// EncodeManifest returns the content of a manifest's file.
func EncodeManifest(m *Manifest) ([]byte, error) {
	raw, err := json.Marshal(m)
	if err != nil {
		return nil, err
	}
	return json.MarshalIndent(sealed{raw, Sum(raw)}, "", "  ")
}

// Claim writes whose backup a target is going to hold.
func (m *Manifest) Claim(ctx context.Context, to objects.Target) error {
	return (&Manifest{
		Format:        Format,
		Version:       Version,
		BrokerGroupID: m.BrokerGroupID,
		ClusterName:   m.ClusterName,
		BrokerName:    m.BrokerName,
		SegmentSize:   m.SegmentSize,
	}).write(ctx, to, ClusterFile)
}

// PutSnapshot writes the tables and notes them in m. old is the target's present manifest, or nil.
func (m *Manifest) PutSnapshot(ctx context.Context, to objects.Target, head []byte, old *Manifest) error {
	m.Snapshot = File{Name: fmt.Sprint(snapshotPrefix, m.RaftIndex), Length: int64(len(head)), CRC32C: Sum(head)}
	if old != nil && old.Snapshot.Name == m.Snapshot.Name && old.Snapshot.CRC32C != m.Snapshot.CRC32C {
		// Another node, or another release, writes the same tables in other bytes: keep the file that the former
		// manifest names until the new manifest is there.
		m.Snapshot.Name += "-" + m.Snapshot.CRC32C
	}
	return to.Put(ctx, m.Snapshot.Name, head)
}

// Commit gives the backup its id and writes the manifest, with which the backup is whole.
func (m *Manifest) Commit(ctx context.Context, to objects.Target) error {
	m.Format, m.Version, m.ID = Format, Version, rand.Text()
	if err := m.Check(); err != nil {
		return err
	}
	return m.write(ctx, to, ManifestFile)
}

func (m *Manifest) write(ctx context.Context, to objects.Target, name string) error {
	text, err := EncodeManifest(m)
	if err != nil {
		return err
	}
	return to.Put(ctx, name, append(text, '\n'))
}

// decodeManifest checks what is written, and that its parts make one log.
func decodeManifest(b []byte) (*Manifest, error) {
	var s sealed
	if err := json.Unmarshal(b, &s); err != nil {
		return nil, fmt.Errorf("%w: manifest: %w", errBackup, err)
	}
	var raw bytes.Buffer
	if err := json.Compact(&raw, s.Manifest); err != nil {
		return nil, fmt.Errorf("%w: manifest: %w", errBackup, err)
	}
	m := new(Manifest)
	if err := json.Unmarshal(raw.Bytes(), m); err != nil {
		return nil, fmt.Errorf("%w: manifest: %w", errBackup, err)
	}
	switch got := Sum(raw.Bytes()); {
	case m.Format != Format:
		return nil, fmt.Errorf("%w: manifest: format %q, expected %q", errBackup, m.Format, Format)
	case m.Version > Version:
		return nil, fmt.Errorf("%w: version %d, this one reads %d", errBackupVersion, m.Version, Version)
	case got != s.CRC32C:
		return nil, fmt.Errorf("%w: manifest: checksum %s, expected %s", errBackup, got, s.CRC32C)
	}
	return m, nil
}

// Check tests that the parts of a whole backup's manifest make one log.
func (m *Manifest) Check() error {
	at := m.LogMin
	for _, f := range append([]File{m.Snapshot}, m.Segments...) {
		if !filepath.IsLocal(f.Name) || f.Length < 0 || f.Length > 1<<40 {
			return fmt.Errorf("%w: manifest: file %q of %d bytes", errBackup, f.Name, f.Length)
		}
	}
	for _, f := range m.Segments {
		if f.Offset != at || f.Length == 0 {
			return fmt.Errorf("%w: manifest: segment %s is at %d, %d bytes; expected at %d", errBackup, f.Name,
				f.Offset, f.Length, at)
		}
		at += f.Length
	}
	if at != m.LogEnd || m.LogMin < 0 || m.ID == "" || m.RaftIndex == 0 {
		return fmt.Errorf("%w: manifest: segments end at %d, the log at %d", errBackup, at, m.LogEnd)
	}
	if m.Level > command.Newest {
		return fmt.Errorf("%w: %w", errBackupVersion, command.TooNew(m.Level))
	}
	return nil
}

// ReadManifest reads one of the two manifests of a backup; os.ErrNotExist when it is not there.
func ReadManifest(ctx context.Context, from objects.Target, name string) (*Manifest, error) {
	b, err := from.Get(ctx, name, 0, maxPoint)
	if err != nil {
		return nil, err
	}
	m, err := decodeManifest(b)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", from.Where(name), err)
	}
	return m, nil
}

// Counter is a writer that only tells how many bytes it has got.
type Counter struct {
	Done, Total int64
	Progress    func(done, total int64) // may be nil
}

func (c *Counter) Write(p []byte) (int, error) {
	if c.Done += int64(len(p)); c.Progress != nil {
		c.Progress(c.Done, c.Total)
	}
	return len(p), nil
}

// SegmentName is the file of log bytes from an offset on.
func SegmentName(offset int64) string { return fmt.Sprintf("%s/%020d", LogDir, offset) }
