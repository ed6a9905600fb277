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

// Log is what a Guard needs of queues.Source.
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
	// CatchUp waits for a short time until this node has applied what is committed at the call. It reports whether this
	// node has done so and is certain to lead.
	CatchUp func() bool
	// AwaitCommits waits until the consumer offsets that this leader has accepted so far are applied.
	AwaitCommits func(context.Context) error
	// ResetMoves reports whether a reset of a queue still moves its consumers and ignores their commits.
	ResetMoves func(group, topic []byte, queueID int32) bool
	Commit     command.Commit
	Now        func() time.Time
	Logger     hclog.Logger
}

// Guard checks the offsets that consumers name. Its methods may be called from any goroutine.
type Guard struct {
	cfg Config

	start atomic.Pointer[moment] // nil unless this node is the first leader, and the start was within ReturnTime

	turn   chan struct{} // is full during a change of the tables
	passed *moment       // used by Run: when retention was first seen beyond a position

	mu         sync.Mutex // guards what follows
	conns      map[<-chan struct{}]*connection
	returns    map[metadata.QueueReader]int64 // the stale offsets of returns that are not recorded yet
	proof      string                         // the Tables.RollbackProof under which conns were judged
	suspicions []Suspicion
}

// moment is a physical offset with a time.
type moment struct {
	position int64
	at       time.Time
}

// New returns a Guard.
func New(cfg Config) *Guard {
	return &Guard{
		cfg:     cfg,
		turn:    make(chan struct{}, 1),
		conns:   map[<-chan struct{}]*connection{},
		returns: map[metadata.QueueReader]int64{},
	}
}

// Position returns the physical offset at which the broker group is marked as rolled back, or false without a mark.
func (g *Guard) Position() (int64, bool) { return g.cfg.Tables.Rollback() }

// Active reports whether any offset can count as stale now.
func (g *Guard) Active() bool {
	_, marked := g.Position()
	return marked || g.start.Load() != nil
}

// Leader describes a node that begins to lead.
type Leader struct {
	// First says that the node has not served under any leader since its start, and that the broker group is not new.
	First bool
	// BacksUp says that the node has a continuous backup, which will call HistoryChecked.
	BacksUp bool
}

// Prepare runs on a new leader before it accepts writes. It records where the log ends after a restore, a recovery or a
// start.
func (g *Guard) Prepare(ctx context.Context, leader Leader, commit command.Commit) error {
	tables := g.cfg.Tables
	_, end := g.cfg.Log.LogRange()
	if position, _ := g.Position(); position == metadata.RollbackPending {
		changes := slices.Concat(tables.ForgetReturns(), tables.ForgetUncheckedStart(), tables.AddRollback(end))
		return commitAll(ctx, changes, commit)
	}
	// A leader of release 0.5 may have changed the mark.
	if err := commitAll(ctx, tables.KeepRollback(), commit); err != nil {
		return err
	}
	if !leader.First {
		return nil
	}
	g.start.Store(&moment{position: end, at: g.cfg.Now()})
	if _, unchecked := tables.UncheckedStart(); unchecked || !leader.BacksUp {
		return nil
	}
	return commit(ctx, metadata.UncheckedStartAt(end))
}

// End removes the mark and the reports of suspicions, at an operator's request to the leader.
func (g *Guard) End(ctx context.Context) error {
	g.forgetSuspicions()
	return g.inTurn(ctx, g.removeMark)
}

func (g *Guard) removeMark(ctx context.Context) error {
	tables := g.cfg.Tables
	changes := slices.Concat(tables.ForgetRollback(), tables.ForgetReturns(), tables.ForgetCaches())
	return commitAll(ctx, changes, g.cfg.Commit)
}

// inTurn runs a change of the tables when no other change is under way.
func (g *Guard) inTurn(ctx context.Context, change func(context.Context) error) error {
	select {
	case g.turn <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { <-g.turn }()
	return change(ctx)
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
	defer g.forgetSuspicions()
	defer g.start.Store(nil)
	g.passed = nil // Another leader may have held a consumer back since.
	tick := time.NewTicker(recordEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if err := g.inTurn(ctx, g.record); err != nil && ctx.Err() == nil {
			g.cfg.Logger.Warn("could not record the state of consumers after a rollback, retrying", "error", err)
		}
	}
}

func (g *Guard) record(ctx context.Context) error {
	if began := g.start.Load(); began != nil && g.cfg.Now().Sub(began.at) > ReturnTime {
		g.start.Store(nil)
	}
	if err := g.lowerDoubtedOffsets(ctx); err != nil {
		return err
	}
	position, ok := g.cfg.Tables.LatestRollback()
	if !ok {
		return nil
	}
	if g.outlived(position) {
		return g.removeMark(ctx)
	}
	return commitAll(ctx, g.unrecordedReturns(), g.cfg.Commit)
}

// outlived reports whether retention passed the position of a rollback at least ReturnTime ago. After the restore of
// an old backup, retention may pass it before the consumers have returned. The time begins again while a consumer is
// held back, so that a lost connection does not end the mark.
func (g *Guard) outlived(position int64) bool {
	if low, _ := g.cfg.Log.LogRange(); g.cfg.Tables.Tier().Begin(low) <= position {
		return false
	}
	if g.passed == nil || g.passed.position != position || len(g.HeldBack()) > 0 {
		g.passed = &moment{position: position, at: g.cfg.Now()}
	}
	return g.cfg.Now().Sub(g.passed.at) >= ReturnTime
}

// unrecordedReturns keeps each return until the tables have it, so a failed commit is repeated.
func (g *Guard) unrecordedReturns() (all []command.Change) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.followProofLocked()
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
