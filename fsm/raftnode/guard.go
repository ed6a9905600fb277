package raftnode

import (
	"bytes"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"time"

	"raftmq/fsm/raftlog"

	"github.com/hashicorp/raft"
)

// ErrDisk: a write or fsync of the Raft log or of the stable store failed. The node no longer takes
// part in the cluster: it must be closed and opened again, which reads back what is really on the
// disk (F33).
var ErrDisk = errors.New("raftnode: the disk failed")

// ErrHangs: Close gave up on a write that does not end. The stores are still open.
var ErrHangs = errors.New("raftnode: the disk hangs")

// disk watches the writes of both stores: which are under way and since when, and whether one has
// ever failed. A store whose write failed is poisoned: what the kernel did with the pages is
// unknown, and a later fsync that succeeds proves nothing about them. So nothing is written after
// the failure, no entry is acknowledged and no vote is given.
type disk struct {
	now func() time.Time

	mu struct {
		sync.Mutex
		running []operation
		next    uint64
		err     error
	}
	failed chan struct{} // closed at the first failure
}

type operation struct {
	id    uint64
	what  string
	since time.Time
}

func newDisk(now func() time.Time) *disk { return &disk{now: now, failed: make(chan struct{})} }

// do runs a write unless one has failed before.
func (d *disk) do(what string, write func() error) error {
	d.mu.Lock()
	if err := d.mu.err; err != nil {
		d.mu.Unlock()
		return err
	}
	d.mu.next++
	id := d.mu.next
	d.mu.running = append(d.mu.running, operation{id, what, d.now()})
	d.mu.Unlock()

	err := write()

	d.mu.Lock()
	defer d.mu.Unlock()
	for i, o := range d.mu.running {
		if o.id == id {
			d.mu.running = append(d.mu.running[:i], d.mu.running[i+1:]...)
			break
		}
	}
	switch {
	case d.mu.err != nil:
		return d.mu.err // another one failed meanwhile: this one's success proves nothing
	case err != nil:
		d.mu.err = fmt.Errorf("%w: %s: %w", ErrDisk, what, err)
		close(d.failed)
		return d.mu.err
	}
	return nil
}

// refused ends Raft's own goroutine when an entry cannot be read: Raft would panic, or skip an
// entry that it must not skip. Its pending requests get no answer, and the node stops.
func (d *disk) refused(err error) {
	d.mu.Lock()
	if d.mu.err == nil {
		d.mu.err = err
		close(d.failed)
	}
	d.mu.Unlock()
	runtime.Goexit()
}

// oldest is the write that has been under way for longest; what is "" when none is.
func (d *disk) oldest() (what string, since time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, o := range d.mu.running {
		if what == "" || o.since.Before(since) {
			what, since = o.what, o.since
		}
	}
	return what, since
}

// failure is the first failure.
func (d *disk) failure() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.mu.err
}

// guardedLog is the log store as Raft sees it.
type guardedLog struct {
	*raftlog.Log
	disk *disk
	// committed is the last entry that is known to be committed here.
	committed func() uint64
	// storing is called with the entries that are stored next. nil: not needed.
	storing func(logs []*raft.Log)
	end     *logEnd
}

// GetLog implements raft.LogStore. A damaged entry stops the node: Raft would panic, or skip it.
func (g *guardedLog) GetLog(index uint64, l *raft.Log) error {
	if g.end.replaces(index) {
		*l = raft.Log{Index: index} // its term differs from every marker's
		return nil
	}
	err := g.Log.GetLog(index, l)
	if errors.Is(err, raftlog.ErrDamaged) {
		g.disk.refused(fmt.Errorf("read of Raft log entry %d: %w", index, err))
	}
	return err
}

// StoreLog implements raft.LogStore.
func (g *guardedLog) StoreLog(l *raft.Log) error { return g.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore.
func (g *guardedLog) StoreLogs(logs []*raft.Log) error {
	if len(logs) == 1 && logs[0].Type == endMarker && g.end.replaces(logs[0].Index) {
		return nil
	}
	return g.disk.do("write to the Raft log", func() error {
		if g.storing != nil {
			g.storing(logs)
		}
		return g.Log.StoreLogs(logs)
	})
}

// DeleteRange implements raft.LogStore. A leader whose log lacks entries that are committed here
// asks this node to remove them: one of the two nodes has lost data, and this one stops instead of
// following (Flush-Before-Truncate, Never-Clean-Up).
func (g *guardedLog) DeleteRange(from, to uint64) error {
	first, err := g.FirstIndex()
	if err != nil || first == 0 {
		return err
	}
	if committed := g.committed(); from > first && from <= committed {
		g.disk.refused(fmt.Errorf(
			"%w: the leader's log contradicts this node's from entry %d on, and entries up to %d are committed here",
			raftlog.ErrDamaged, from, committed))
	}
	return g.disk.do("cut of the Raft log", func() error { return g.Log.DeleteRange(from, to) })
}

// SyncLog makes a log that syncs on a timer durable as far as it is written. Call it before anything that entries have
// produced is declared durable: after a loss of power nothing may be ahead of the Raft log.
func (n *Node) SyncLog() error {
	if n.cfg.Log.UnsafeSyncInterval <= 0 {
		return nil
	}
	return n.disk.do("sync of the Raft log", n.logs.Sync)
}

// guardedStable is the stable store (term and vote) as Raft sees it.
type guardedStable struct {
	raft.StableStore
	disk *disk
}

// keyLastVoteCand is hashicorp/raft's key of the candidate that got this node's last vote.
var keyLastVoteCand = []byte("LastVoteCand")

// Get implements raft.StableStore. It never shows Raft the candidate of its last vote, so Raft
// refuses every further request in that term. Raft would grant one from the same address without
// comparing logs. But it writes a vote's term and candidate one after the other, so after a crash
// the candidate may be that of an earlier term; and another node may have the address by now.
func (g *guardedStable) Get(key []byte) ([]byte, error) {
	if bytes.Equal(key, keyLastVoteCand) {
		return []byte("not an address"), nil
	}
	return g.StableStore.Get(key)
}

// Set implements raft.StableStore.
func (g *guardedStable) Set(key, val []byte) error {
	return g.disk.do("write of the vote", func() error { return g.StableStore.Set(key, val) })
}

// SetUint64 implements raft.StableStore. Raft panics when its term cannot be saved. Ending its
// goroutine instead (its deferred calls run) stops it just as well, and lets the process report the
// error and open everything again.
func (g *guardedStable) SetUint64(key []byte, val uint64) error {
	err := g.disk.do("write of term or vote", func() error { return g.StableStore.SetUint64(key, val) })
	if err != nil && bytes.Equal(key, raftlog.KeyCurrentTerm) {
		runtime.Goexit()
	}
	return err
}
