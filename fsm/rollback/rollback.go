// Package rollback keeps consumers from skipping messages after the end of the log was lost (Accounted-For). New
// messages then get the queue offsets of the lost ones, so an offset that a consumer has kept is stale: it says that
// messages are consumed which the consumer has never seen. DESIGN.md has the rules and their reasons.
package rollback

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/metadata"

	"github.com/hashicorp/go-hclog"
)

const (
	// ReturnTime is how long running consumers may take to connect again.
	ReturnTime = 10 * time.Minute
	// recordEvery is how often the leader records which consumers have returned.
	recordEvery = time.Second
	// maxChanges bounds the changes in one Raft entry.
	maxChanges = 1024
)

// Log is what a Guard needs of store.Store.
type Log interface {
	LogRange() (low, end int64)
	OffsetAtPosition(topic string, queueID int32, position int64) (int64, error)
}

// Config describes a Guard. All fields are required.
type Config struct {
	Tables *metadata.Tables
	Log    Log
	// Span returns a queue's first readable offset and its end.
	Span func(topic string, queueID int32) (first, end int64)
	// Current reports whether this node is certain to lead, and has applied all that is committed.
	Current func() bool
	// CatchUp waits for a short time until this node has applied what is committed at the call. It reports whether this
	// node has done so and is certain to lead.
	CatchUp func() bool
	Commit  command.Commit
	Now     func() time.Time
	Logger  hclog.Logger
}

// Guard checks the offsets that consumers name. Its methods may be called from any goroutine.
type Guard struct {
	cfg Config

	start    atomic.Pointer[start]   // nil unless a rollback of the data folders can still be detected
	detected atomic.Pointer[start]   // a rollback that is not in the tables yet
	journal  atomic.Pointer[journal] // nil when it has ended
	passed   *start                  // when retention was first seen beyond a position; only Run uses it

	mu      sync.Mutex
	conns   map[<-chan struct{}]*connection // guarded by mu
	returns map[metadata.QueueReader]int64  // guarded by mu: the stale offsets of returns that are not recorded yet
}

// start is where the log ended when a broker group began to serve after all its nodes were stopped.
type start struct {
	logEnd   int64
	position int64 // logEnd, or the position of a rollback that was on record then
	at       time.Time
}

// New returns a Guard.
func New(cfg Config) *Guard {
	g := &Guard{cfg: cfg, conns: map[<-chan struct{}]*connection{}, returns: map[metadata.QueueReader]int64{}}
	_, end := cfg.Log.LogRange()
	g.journal.Store(&journal{logEnd: end, reads: map[groupQueue]*[]Read{}, told: map[queue]*told{}})
	return g
}

// Position returns the physical offset of the rollback, or false if there is none.
func (g *Guard) Position() (int64, bool) {
	if detected := g.detected.Load(); detected != nil {
		return detected.position, true
	}
	return g.cfg.Tables.Rollback()
}

// Prepare runs on a new leader before it accepts writes. It records the position of a restore or a recovery. first says
// that this node has not served under any leader since its start, and that the broker group is not new.
func (g *Guard) Prepare(ctx context.Context, first bool, commit command.Commit) error {
	_, end := g.cfg.Log.LogRange()
	position, known := g.cfg.Tables.Rollback()
	if position == metadata.RollbackPending {
		return g.replace(ctx, metadata.RollbackAt(end), commit)
	}
	if !first {
		return nil
	}
	// A consumer that is ahead may come from before the known rollback or from before a new rollback. The earlier
	// position is safe for both.
	if !known {
		position = end
	}
	g.start.Store(&start{logEnd: end, position: position, at: g.cfg.Now()})
	return nil
}

// replace forgets the returns after the former rollback, and then commits a change.
func (g *Guard) replace(ctx context.Context, last command.Change, commit command.Commit) error {
	return commitAll(ctx, append(g.cfg.Tables.ForgetReturns(), last), commit)
}

func commitAll(ctx context.Context, changes []command.Change, commit command.Commit) error {
	for some := range slices.Chunk(changes, maxChanges) {
		if err := commit(ctx, some...); err != nil {
			return err
		}
	}
	return nil
}

// Run keeps the tables up to date until ctx ends, which it does with the leadership.
func (g *Guard) Run(ctx context.Context) {
	defer g.detected.Store(nil)
	defer g.start.Store(nil)
	tick := time.NewTicker(recordEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if err := g.record(ctx); err != nil && ctx.Err() == nil {
			g.cfg.Logger.Warn("could not record which consumers have returned after a restore, retrying", "error", err)
		}
	}
}

func (g *Guard) record(ctx context.Context) error {
	if began := g.start.Load(); began != nil && g.cfg.Now().Sub(began.at) > ReturnTime {
		g.start.Store(nil)
	}
	if detected := g.detected.Load(); detected != nil {
		if err := g.replace(ctx, metadata.RollbackAt(detected.position), g.cfg.Commit); err != nil {
			return err
		}
		g.detected.Store(nil)
		g.passed = nil
	}
	position, ok := g.cfg.Tables.Rollback()
	if !ok {
		return nil
	}
	if g.outlived(position) {
		return g.replace(ctx, metadata.ForgetRollback(), g.cfg.Commit)
	}
	return commitAll(ctx, g.unrecordedReturns(), g.cfg.Commit)
}

// outlived reports whether retention passed the position of a rollback at least ReturnTime ago. After the restore of
// an old backup, retention may pass it before the consumers have returned.
func (g *Guard) outlived(position int64) bool {
	if low, _ := g.cfg.Log.LogRange(); low <= position {
		return false
	}
	if g.passed == nil || g.passed.position != position {
		g.passed = &start{position: position, at: g.cfg.Now()}
	}
	return g.cfg.Now().Sub(g.passed.at) >= ReturnTime
}

// unrecordedReturns keeps each return until the tables have it, so a failed commit is repeated.
func (g *Guard) unrecordedReturns() (all []command.Change) {
	g.mu.Lock()
	defer g.mu.Unlock()
	now := g.cfg.Now().UnixMilli()
	for reader, stale := range g.returns {
		changes := g.cfg.Tables.ReturnChanges(reader, metadata.Return{Millis: now, StaleOffset: stale})
		if len(changes) == 0 {
			delete(g.returns, reader)
		}
		all = append(all, changes...)
	}
	return all
}
