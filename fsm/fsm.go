// Package fsm is the replicated state machine: it decodes Raft entries and applies their
// commands to the store (append) and to the tables. It is the only writer of both.
//
// Invariants: Deterministic-Apply (the result depends on state and entry only), Apply-Never-Waits (no
// fsync and no network; a local disk error stops the node), Index-With-Bytes (the store journals the Raft
// index with the bytes; replay is the store's), Flush-Before-Truncate (Persist flushes before Raft may
// drop entries).
package fsm

import (
	"errors"
	"fmt"
	"sync/atomic"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// ErrStopped is the result of all commands after a fatal error: this node must not answer clients
// and must not differ from its peers.
var ErrStopped = errors.New("fsm: stopped after a fatal error")

// Store is what the FSM needs of the store. All calls come from Raft's FSM goroutine, except FlushAll, LogRange and
// LogSum, which Persist, the snapshot store and CatchUp call from others, and Capture's Position between two batches.
type Store interface {
	BeginEntry(raftIndex, raftTerm uint64) error
	Append(topic []byte, queueID int32, records []byte, n int) (store.Appended, error)
	NextPosition(size int) int64
	CloseSegment(from int64) error
	EndEntry() error
	// EntrySum is the log's end after the entry that was ended last, and the checksum of its bytes.
	EntrySum() (logEnd int64, sum uint32)
	// Trim moves the log's minimum; store.ErrTrim is a rejection, not a failure.
	Trim(minOffset int64) error
	metadata.QueueEnds
	Publish()
	Position() store.Position
	AppliedRange() (low, end int64)
	Recovered() store.Position
	Restore(store.Position) error
	FlushAll() error
	FlushLog() error
	LogRange() (min, max int64)
	// LogSum is a CRC-32C over log bytes as they were applied.
	LogSum(from, to int64) (uint32, error)
	Install(from, to int64) (store.Installer, error)
	HasRoomFor(bytes int64) bool
}

// Config of New.
type Config struct {
	Store  Store
	Tables *metadata.Tables
	// CatchUp has fetched the log bytes of a snapshot that is ahead of this node's log. nil: there
	// are no such snapshots.
	CatchUp *CatchUp
	// CheckSettings is called when cluster settings are applied or restored: an error means that
	// this node's configuration differs and that it must stop (Same-Bytes).
	CheckSettings func(command.Settings) error
	// OnTables is called after an entry changed tables, on the FSM goroutine; it must be quick.
	OnTables func()
	// OnMark is called when a Mark is applied, on the FSM goroutine; it must be quick. If it wants the
	// mark, it calls capture before it returns. nil: marks are ignored.
	OnMark func(capture func() Mark)
	// OnFatal is called once when the node must stop.
	OnFatal func(error)
	Logger  hclog.Logger
}

// FSM implements raft.BatchingFSM.
type FSM struct {
	cfg       Config
	applied   atomic.Uint64
	published atomic.Uint64
	term      uint64 // of applied; FSM goroutine only
	tables    bool   // the current batch changed tables
	fatal     atomic.Pointer[error]
	batches   chan struct{}
	turn      chan struct{} // is full while the state changes, and while Capture copies it
	history   history
	log       entryLog // of the entry that is being applied
	entries   command.Decompressor
}

var _ raft.BatchingFSM = (*FSM)(nil)

// New returns an FSM at index 0.
func New(cfg Config) (*FSM, error) {
	if err := cfg.Store.Restore(store.Position{}); err != nil {
		return nil, fmt.Errorf("fsm: %w", err)
	}
	f := &FSM{cfg: cfg, batches: make(chan struct{}, 1), turn: make(chan struct{}, 1)}
	f.history.begin(0, 0)
	return f, nil
}

// Applied is the index of the last applied entry.
func (f *FSM) Applied() uint64 { return f.applied.Load() }

// Published is Applied as readers of the store see it: it grows only at the end of a batch.
func (f *FSM) Published() uint64 { return f.published.Load() }

// Batches is signalled when a batch of entries was applied; once for any number of them.
func (f *FSM) Batches() <-chan struct{} { return f.batches }

// Apply implements raft.FSM.
func (f *FSM) Apply(l *raft.Log) any { return f.ApplyBatch([]*raft.Log{l})[0] }

// ApplyBatch implements raft.BatchingFSM: one pass over the commands, then one publication.
func (f *FSM) ApplyBatch(logs []*raft.Log) []any {
	f.turn <- struct{}{}
	defer func() { <-f.turn }()
	results := make([]any, len(logs))
	wrote := false
	for i, l := range logs {
		if l.Type != raft.LogCommand {
			continue
		}
		if f.fatal.Load() != nil {
			results[i] = stopped(l.Data)
			continue
		}
		r, err := f.applyEntry(l)
		if err != nil {
			f.die(fmt.Errorf("fsm: apply entry %d of term %d: %w", l.Index, l.Term, err))
			results[i] = stopped(l.Data)
			continue
		}
		results[i] = r
		wrote = wrote || f.log.begun
		f.term = l.Term
		f.applied.Store(l.Index)
	}
	if wrote {
		f.cfg.Store.Publish()
	}
	f.published.Store(f.applied.Load())
	if f.cfg.CatchUp != nil {
		f.cfg.CatchUp.overtake(f.applied.Load())
	}
	if f.tables {
		f.tables = false
		if f.cfg.OnTables != nil {
			f.cfg.OnTables()
		}
	}
	select {
	case f.batches <- struct{}{}:
	default:
	}
	return results
}

// stopped answers every command of an entry that this node could not apply.
func stopped(entry []byte) command.Results {
	r := make(command.Results, command.Count(entry))
	for i := range r {
		r[i].Err = ErrStopped
	}
	return r
}

func (f *FSM) die(err error) {
	if f.fatal.CompareAndSwap(nil, &err) && f.cfg.OnFatal != nil {
		f.cfg.OnFatal(err)
	}
}

func (f *FSM) applyEntry(l *raft.Log) (r command.Results, err error) {
	entry, err := f.entries.Plain(l.Data)
	if err != nil {
		return nil, err
	}
	reader, err := command.NewReader(entry)
	if err != nil {
		return nil, err
	}
	r = make(command.Results, 0, command.Count(entry))
	done := effects{index: l.Index}
	f.log = entryLog{store: f.cfg.Store, index: l.Index, term: l.Term}
	for {
		c, ok, err := reader.Next()
		if err != nil {
			return nil, err
		}
		if !ok {
			break
		}
		result, err := f.applyCommand(c)
		if err != nil {
			return nil, err
		}
		r = append(r, result)
		if c.Kind != command.KindAppend && c.Kind != command.KindLiteAppend { // The log's checksum covers these.
			done.addCommand(c, result.Err)
		}
	}
	if f.log.begun {
		if err := f.cfg.Store.EndEntry(); err != nil {
			return nil, err
		}
		done.logEnd, done.log = f.cfg.Store.EntrySum()
	}
	f.history.add(done)
	return r, nil
}

// applyCommand applies what concerns the log or this node, and gives the other commands to the parts of the state.
func (f *FSM) applyCommand(c command.Command) (command.Result, error) {
	switch c.Kind {
	case command.KindAppend:
		return f.applyAppend(c)
	case command.KindMark:
		return command.Result{}, f.mark(c)
	case command.KindLogTrim:
		return f.applyTrim(c)
	case command.KindSegmentClose:
		return command.Result{}, f.closeSegment(c)
	}
	if err := f.checkNode(c); err != nil {
		return command.Result{}, err
	}
	listed := f.cfg.Tables.ListingVersion()
	result, err := f.cfg.Tables.Apply(c, &f.log)
	f.tables = f.tables || !c.Kind.MovesMessages() || f.cfg.Tables.ListingVersion() != listed
	return result, err
}

// checkNode returns an error if this node cannot be part of the cluster that the command describes.
func (f *FSM) checkNode(c command.Command) error {
	switch c.Kind {
	case command.KindSettings:
		s, err := command.DecodeJSON[command.Settings](c)
		if err != nil {
			return err
		}
		return f.checkSettings(s)
	case command.KindLevel:
		r, err := command.DecodeJSON[command.Raise](c)
		if err == nil && r.Level > command.Newest {
			return command.TooNew(r.Level)
		}
		return err
	}
	return nil
}

// applyTrim moves the log's minimum. The store removes the files later.
func (f *FSM) applyTrim(c command.Command) (command.Result, error) {
	t, err := command.DecodeJSON[command.LogTrim](c)
	if err != nil {
		return command.Result{}, err
	}
	low, end := f.log.Range()
	if refusal := f.cfg.Tables.Offload(t, low, end); refusal != nil {
		return command.Result{Err: refusal}, nil
	}
	err = f.cfg.Store.Trim(t.MinOffset)
	if errors.Is(err, store.ErrTrim) {
		return command.Result{Err: err}, nil
	}
	if err == nil {
		f.cfg.Tables.Trimmed(t)
		low, end := f.log.Range()
		f.cfg.Tables.FreeDeletedTopics(f.cfg.Store, low, end)
	}
	return command.Result{}, err
}

func (f *FSM) closeSegment(c command.Command) error {
	segment, err := command.DecodeJSON[command.SegmentClose](c)
	if err != nil {
		return err
	}
	if err := f.log.begin(); err != nil {
		return err
	}
	return f.cfg.Store.CloseSegment(segment.From)
}

func (f *FSM) applyAppend(c command.Command) (command.Result, error) {
	if err := f.log.begin(); err != nil {
		return command.Result{}, err
	}
	records, n, err := c.Records()
	if err != nil {
		return command.Result{}, err
	}
	first := record.View(records)
	at, err := f.cfg.Store.Append(first.Topic(), first.QueueID(), records, n)
	if errors.Is(err, store.ErrRecords) {
		// Earlier releases propose records of impossible queues, for instance when a consumer sends a message back
		// with a negative delay level. The store wrote nothing, on any node.
		if refusal := store.CheckQueue(first.Topic(), first.QueueID()); refusal != nil {
			return command.Result{Err: refusal}, nil
		}
	}
	if err != nil {
		return command.Result{}, err
	}
	return command.Result{QueueOffset: at.QueueOffset, PhyOffset: at.PhyOffset}, nil
}

func (f *FSM) checkSettings(s command.Settings) error {
	if f.cfg.CheckSettings == nil {
		return nil
	}
	return f.cfg.CheckSettings(s)
}
