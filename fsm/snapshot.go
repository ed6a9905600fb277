package fsm

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"

	"github.com/hashicorp/raft"
)

// A snapshot is a head; the log's bytes are not in it. They are in the store, or CatchUp fetches
// them.
//
//	8 bytes magic "RMQSNAP\x01" | u32 length | head JSON | sections | u32 CRC-32C of the head JSON and the sections
//
// The sections are those of metadata.Tables.Export. With any, the last byte of the magic is sectionsLayout.
const (
	snapshotMagic   = "RMQSNAP\x01"
	sectionsLayout  = 2
	snapshotVersion = 1
	maxHeadBytes    = 1 << 30
)

var (
	// ErrSnapshot: the bytes are damaged, or not a snapshot of raftmq. Such a snapshot is ignored
	// and fetched again from a peer; nothing is deleted because of it (F25).
	ErrSnapshot = errors.New("fsm: damaged or foreign snapshot")
	// ErrSnapshotVersion: a newer raftmq wrote the snapshot. It is not ignored: the node must not start without it.
	ErrSnapshotVersion = fmt.Errorf("fsm: snapshot written by a newer raftmq: %w", command.ErrUnknown)
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// head is the content of a snapshot.
type head struct {
	Version int    `json:"version"`
	Applied uint64 `json:"applied"` // Raft index that the tables stand at
	Term    uint64 `json:"term"`
	// LogMin and Position describe the commit log at Applied.
	LogMin   int64           `json:"logMin"`
	Position store.Position  `json:"position"`
	Tables   json.RawMessage `json:"tables"` // as exported; the sections are stored after the JSON
}

func appendHead(dst []byte, h *head) ([]byte, error) {
	plain := *h
	var sections []byte
	plain.Tables, sections = metadata.SplitExport(h.Tables)
	b, err := json.Marshal(&plain)
	if err != nil {
		return dst, fmt.Errorf("fsm: encode snapshot: %w", err)
	}
	dst = append(dst, snapshotMagic...)
	if len(sections) > 0 {
		dst[len(dst)-1], b = sectionsLayout, append(b, sections...)
	}
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(b)))
	dst = append(dst, b...)
	return binary.BigEndian.AppendUint32(dst, crc32.Checksum(b, castagnoli)), nil
}

// readHead reads and checks a head, and returns how many bytes it took.
func readHead(r io.Reader) (*head, int64, error) {
	var fixed [len(snapshotMagic) + 4]byte
	if _, err := io.ReadFull(r, fixed[:]); err != nil {
		return nil, 0, fmt.Errorf("%w: %w", ErrSnapshot, err)
	}
	const last = len(snapshotMagic) - 1
	if string(fixed[:last]) != snapshotMagic[:last] || fixed[last] == 0 {
		return nil, 0, fmt.Errorf("%w: magic %x", ErrSnapshot, fixed[:len(snapshotMagic)])
	}
	if fixed[last] > sectionsLayout {
		return nil, 0, fmt.Errorf("%w: layout %d, this one reads %d", ErrSnapshotVersion, fixed[last], sectionsLayout)
	}
	n := binary.BigEndian.Uint32(fixed[len(snapshotMagic):])
	if n > maxHeadBytes {
		return nil, 0, fmt.Errorf("%w: head of %d bytes", ErrSnapshot, n)
	}
	b, err := io.ReadAll(io.LimitReader(r, int64(n)+4)) // grows with what is there, not with what is claimed
	if err != nil || len(b) != int(n)+4 {
		return nil, 0, fmt.Errorf("%w: head of %d bytes, got %d: %w", ErrSnapshot, n, len(b),
			errors.Join(err, io.ErrUnexpectedEOF))
	}
	if got, want := crc32.Checksum(b[:n], castagnoli), binary.BigEndian.Uint32(b[n:]); got != want {
		return nil, 0, fmt.Errorf("%w: checksum %08x, expected %08x", ErrSnapshot, got, want)
	}
	var h head
	text, sections := metadata.SplitExport(b[:n])
	if err := json.Unmarshal(text, &h); err != nil {
		return nil, 0, fmt.Errorf("%w: %w", ErrSnapshot, err)
	}
	if (len(sections) > 0) != (fixed[last] == sectionsLayout) {
		return nil, 0, fmt.Errorf("%w: layout %d with %d bytes of sections", ErrSnapshot, fixed[last], len(sections))
	}
	h.Tables = append(h.Tables, sections...)
	if h.Version != snapshotVersion {
		return nil, 0, fmt.Errorf("%w: version %d, this one reads %d", ErrSnapshotVersion, h.Version, snapshotVersion)
	}
	return &h, int64(len(fixed)) + int64(len(b)), nil
}

// ReadSnapshot reads exactly a snapshot from a leader's stream: earlier builds send log bytes after
// it.
func ReadSnapshot(r io.Reader) ([]byte, error) {
	var b bytes.Buffer
	_, _, err := readHead(io.TeeReader(r, &b))
	return b.Bytes(), err
}

// Snapshot implements raft.FSM: it captures the tables and the position; Persist does the work.
func (f *FSM) Snapshot() (raft.FSMSnapshot, error) {
	c, err := f.capture()
	if err != nil {
		return nil, err
	}
	return c, nil
}

// Capture is Snapshot for the continuous backup, from any goroutine: Raft knows nothing of it, and nothing is flushed.
// Apply waits while the tables are copied. encode returns the head. The Tables of the result are the live ones.
func (f *FSM) Capture(ctx context.Context) (s Saved, encode func() ([]byte, error), err error) {
	select {
	case f.turn <- struct{}{}:
		defer func() { <-f.turn }()
	case <-ctx.Done():
		return s, nil, ctx.Err()
	}
	c, err := f.capture()
	if err != nil {
		return s, nil, err
	}
	s, err = c.head.describe(f.cfg.Tables)
	return s, c.encode, err
}

func (f *FSM) capture() (*capture, error) {
	if err := f.fatal.Load(); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrStopped, *err)
	}
	min, _ := f.cfg.Store.LogRange()
	return &capture{
		store:  f.cfg.Store,
		export: f.cfg.Tables.Capture(),
		head: head{
			Version:  snapshotVersion,
			Applied:  f.applied.Load(),
			Term:     f.term,
			LogMin:   min,
			Position: f.cfg.Store.Position(),
		},
	}, nil
}

type capture struct {
	store  Store
	export func() ([]byte, error)
	head   head
}

// Persist implements raft.FSMSnapshot. Flush-Before-Truncate: everything that the entries produced is durable
// here before Raft may drop them.
func (c *capture) Persist(sink raft.SnapshotSink) error {
	if err := c.store.FlushAll(); err != nil {
		return fmt.Errorf("fsm: flush before snapshot: %w", err)
	}
	b, err := c.encode()
	if err != nil {
		return err
	}
	if _, err := sink.Write(b); err != nil {
		return fmt.Errorf("fsm: write snapshot: %w", err)
	}
	return sink.Close()
}

func (c *capture) encode() (_ []byte, err error) {
	if c.head.Tables, err = c.export(); err != nil {
		return nil, err
	}
	return appendHead(nil, &c.head)
}

// Release implements raft.FSMSnapshot.
func (c *capture) Release() {}

// Restore implements raft.FSM: tables and replay position come from the snapshot. Its log bytes are
// in the store already, or staged, and are installed now.
func (f *FSM) Restore(r io.ReadCloser) error {
	defer func() { _ = r.Close() }()
	f.turn <- struct{}{}
	defer func() { <-f.turn }()
	h, _, err := readHead(r)
	if err != nil {
		return err
	}
	low, _ := f.cfg.Store.AppliedRange()
	f.cfg.Tables.BehindLog.Store(h.Position.MinOffset > low)
	defer f.cfg.Tables.BehindLog.Store(false)
	if err := f.install(h); err != nil {
		return fmt.Errorf("fsm: install the log of the snapshot at index %d: %w", h.Applied, err)
	}
	if err := f.cfg.Store.Restore(h.Position); err != nil {
		return fmt.Errorf("fsm: restore snapshot at index %d: %w", h.Applied, err)
	}
	if err := f.cfg.Tables.Import(h.Tables); err != nil {
		if errors.Is(err, command.ErrUnknown) {
			f.die(err) // Raft would retry forever: only a newer raftmq can read it
		}
		return err
	}
	if s, ok := f.cfg.Tables.Settings(); ok {
		if err := f.checkSettings(s); err != nil {
			return err
		}
	}
	f.term = h.Term
	f.applied.Store(h.Applied)
	f.published.Store(h.Applied)
	f.history.begin(h.Applied, h.Position.LogEnd)
	if f.cfg.OnTables != nil {
		f.cfg.OnTables()
	}
	return nil
}
