// Package liteindex is a node's index of lite topics. It is in memory, and is derived from the links and notes in the
// commit log. For each stream it has the name, the tail, the consumer groups' offsets, and the position of every 32nd
// record. fsm/lite/DESIGN.md gives the reasons.
//
// Invariants: Index-Is-Derived (the checkpoint only saves time), Idle-Is-Free (a name is a row without pointers).
package liteindex

import (
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync"
	"sync/atomic"

	"raftmq/commitlog/mappedfile"
	"raftmq/commitlog/record"

	"github.com/hashicorp/go-hclog"
)

// Store is what the index needs of store.Store, which describes the methods.
type Store interface {
	LogRange() (low, end int64)
	SegmentSize() int64
	Replacing() bool
	DispatchedTo() int64
	WaitDispatched(end int64, done func())
	ViewLog(off int64, max int) (mappedfile.View, error)
	VerifyLog(from, to int64) error
	DamageAt(phyOffset int64) error
	Checksum(from, to int64) (uint32, error)
	FlushLog() error
	LiteIndexPath() string
}

// Config describes an Index.
type Config struct {
	Store Store
	// Floor returns the position below which the messages of a parent topic are gone. It is at least the log's minimum.
	Floor func(parent string) int64
	// Retired reports whether the number of a consumer group will never be used again.
	Retired func(group int64) bool
	// Arrived is called for each message when it can be read. It must be quick, and must not keep the name.
	Arrived func(parent string, name []byte, link record.LiteLink)
	Logger  hclog.Logger
}

// NotLoaded is the position of an index that has not begun to follow the log.
const NotLoaded = -1

// Index has the streams of all parent topics. Any goroutine may read it while Follow runs.
type Index struct {
	cfg      Config
	failure  atomic.Pointer[error]
	rebuilds atomic.Uint64

	// mu is never held for more than one chunk, because sends read the index while they hold up other proposals.
	mu sync.RWMutex
	t  *table
}

// New returns an index that is empty until Follow runs.
func New(cfg Config) *Index { return &Index{cfg: cfg, t: newTable(NotLoaded)} }

// Stream is one life of a lite topic.
type Stream struct {
	// ID is 0 if there is no such stream.
	ID    int64
	Place Place
	// Name never changes, and the caller does not change it.
	Name []byte
	// Next is the offset of the next message. Tail and TailMillis are the position and store time of the last message.
	Next, Tail, TailMillis int64
	// No message below the offset First is retained, and no message from First on lies below FirstPosition. So First is
	// exact while FirstPosition is not below the parent's floor.
	First, FirstPosition int64
	// Offset is the last logged offset of the consumer group that was asked for, or 0.
	Offset int64
	// Indexed is the position up to which the index had read the log.
	Indexed int64
}

// Find returns the newest stream of a name, with the offset of a consumer group.
func (x *Index) Find(parent string, name []byte, group int64) Stream {
	x.mu.RLock()
	defer x.mu.RUnlock()
	return x.t.stream(x.t.find(x.t.parents[parent], name), group)
}

// Get returns a stream of a parent topic by its id, with the offset of a consumer group.
func (x *Index) Get(parent string, id, group int64) Stream {
	x.mu.RLock()
	defer x.mu.RUnlock()
	at := x.t.byID[keyOf(id)]
	if at != nowhere && x.t.chunk(at).parent.name != parent {
		at = nowhere
	}
	return x.t.stream(at, group)
}

// IDAt returns the id of the stream that has a place now, or 0.
func (x *Index) IDAt(at Place) int64 {
	x.mu.RLock()
	defer x.mu.RUnlock()
	if int(at/chunkRows) >= len(x.t.chunks) || x.t.chunk(at) == nil || at.row() >= len(x.t.chunk(at).rows) {
		return 0
	}
	return x.t.row(at).id
}

// ErrReplaced means that the index has been discarded during a call.
var ErrReplaced = errors.New("the index of lite topics is being rebuilt")

// Each calls visit, without a lock, for the streams of a parent topic in any order, until visit returns false. It may
// miss the streams that begin meanwhile.
func (x *Index) Each(parent string, group int64, visit func(*Stream) bool) error {
	t, chunks := x.chunksOf(parent)
	var streams []Stream
	for _, c := range chunks {
		x.mu.RLock()
		replaced := x.t != t
		streams = c.appendStreams(streams[:0], group, t.to)
		x.mu.RUnlock()
		if replaced {
			return ErrReplaced
		}
		for i := range streams {
			if !visit(&streams[i]) {
				return nil
			}
		}
	}
	return nil
}

func (x *Index) chunksOf(parent string) (*table, []*chunk) {
	x.mu.RLock()
	defer x.mu.RUnlock()
	if p := x.t.parents[parent]; p != nil {
		return x.t, slices.Clone(p.chunks)
	}
	return x.t, nil
}

// To returns the position up to which the index has read the log, or NotLoaded.
func (x *Index) To() int64 {
	x.mu.RLock()
	defer x.mu.RUnlock()
	return x.t.to
}

// Count returns the number of all streams.
func (x *Index) Count() int {
	x.mu.RLock()
	defer x.mu.RUnlock()
	return len(x.t.byID)
}

// Counts returns the number of streams in each parent topic.
func (x *Index) Counts() map[string]int { return x.CountsWith(slices.Values([]Name{})) }

// Name names a lite topic.
type Name struct{ Parent, Name string }

// CountsWith is Counts as if some further names had streams too.
func (x *Index) CountsWith(further iter.Seq[Name]) map[string]int {
	x.mu.RLock()
	defer x.mu.RUnlock()
	counts := make(map[string]int, len(x.t.parents))
	for name, p := range x.t.parents {
		counts[name] = p.streams
	}
	for n := range further {
		if x.t.find(x.t.parents[n.Parent], []byte(n.Name)) == nowhere {
			counts[n.Parent]++
		}
	}
	return counts
}

// Failure returns why the index does not advance, or nil.
func (x *Index) Failure() error {
	if err := x.failure.Load(); err != nil {
		return *err
	}
	return nil
}

// Rebuilds counts how often the index was discarded because it contradicted the log.
func (x *Index) Rebuilds() uint64 { return x.rebuilds.Load() }

// errBroken means that the index and the log contradict each other.
var errBroken = errors.New("a link does not continue its lite topic")

// builder is the Index as a dispatch.Builder.
type builder struct{ *Index }

func (b builder) Add(v record.View, _ int64) error {
	link, name, linked := record.LiteLinkOf(v)
	parent, err := b.add(v, link, name, linked)
	if linked && err == nil {
		b.cfg.Arrived(parent, name, link)
	}
	return err
}

func (b builder) add(v record.View, link record.LiteLink, name []byte, linked bool) (parent string, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if linked {
		parent, err = b.t.addMessage(v, link, name)
	} else if record.IsLiteNotes(v) {
		err = record.RangeLiteNotes(v.Body(), b.t.addNote)
	}
	if err != nil {
		return "", fmt.Errorf("the index of lite topics: %w", err)
	}
	b.t.last, b.t.to = v.PhyOffset(), v.PhyOffset()+int64(len(v))
	return parent, nil
}

func (b builder) Commit(to int64) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.t.to = to
	return nil
}
