// Package resets makes running consumers follow an operator's reset of their offsets.
//
// A consumer that pulls keeps its own position, and commits it every few seconds. So a reset stores a pending reset
// together with each offset. Until a consumer begins at that offset, the queue's commits are ignored and its pulls are
// sent there. This package decides that. It reads no message and knows no protocol. DESIGN.md has the reasons.
package resets

import (
	"maps"
	"sync"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
)

// Tables is what a Gate reads of metadata.Tables.
type Tables interface {
	PendingReset(group, topic []byte, queueID int32) (metadata.PendingReset, bool)
	PendingResets() map[metadata.GroupQueue]metadata.PendingReset
	ConsumerOffset(group, topic string, queueID int32) (int64, bool)
}

// Gate holds pulls and commits against the pending resets. It is safe for concurrent use.
type Gate struct {
	tables Tables
	now    func() time.Time

	// ending is held while the ends of resets are proposed. It is taken before mu.
	ending sync.Mutex

	mu       sync.Mutex
	lastID   int64
	storing  map[metadata.GroupQueue]int // counts the resets that are proposed and not yet applied
	progress map[metadata.GroupQueue]*progress
	busy     map[string]time.Time // when each Reminder.Runner got its last reminder
}

// keepTime is how long the progress of a reset is kept after its end, for reminders that run late.
const keepTime = time.Hour

// progress is what this node has seen of a pending reset. A new leader begins without it, and moves the consumer again.
type progress struct {
	id     int64
	offset int64
	// since and lastOpen are when this node first and last saw the reset pending.
	since, lastOpen time.Time
	// broadcastSince is when broadcastTime began. It begins again while a reminder is postponed.
	broadcastSince time.Time
	// sent has the same keys as notices. The queue's next reset inherits it.
	sent map[uint64]sentReminder
	// notices has an entry for the connection of each broadcasting consumer. The other consumers share the key 0.
	notices map[uint64]*notice
	// followed says that a consumer has begun at the offset.
	followed bool
	// broadcast says that a broadcasting consumer has pulled.
	broadcast bool
}

// notice records how a consumer has learned of a reset.
type notice struct {
	// pulled says that a pull of the consumer was moved, or needed no move.
	pulled bool
	// reminded says that the consumer was sent a reminder, or has run an earlier reminder since the reset.
	reminded bool
	// postponed says that the consumer was found at another offset, and that its reminder had to wait.
	postponed bool
}

func (p *progress) noticeOf(broadcaster uint64) *notice {
	if p.notices[broadcaster] == nil {
		p.notices[broadcaster] = new(notice)
	}
	return p.notices[broadcaster]
}

// New returns the Gate of a node.
func New(tables Tables, now func() time.Time) *Gate {
	return &Gate{
		tables:   tables,
		now:      now,
		storing:  map[metadata.GroupQueue]int{},
		progress: map[metadata.GroupQueue]*progress{},
		busy:     map[string]time.Time{},
	}
}

func (g *Gate) age(t time.Time) time.Duration { return g.now().Sub(t).Abs() }

func queueOf(o command.ConsumerOffset) metadata.GroupQueue {
	return metadata.GroupQueue{Group: o.Group, Topic: o.Topic, QueueID: o.QueueID}
}

// Begin returns the changes that must be stored in one entry with the offsets of a reset. The commits of these queues
// are ignored from now on. Call done when the entry is applied or has failed.
func (g *Gate) Begin(
	offsets []command.ConsumerOffset, consumers metadata.Consumers,
) (changes []command.Change, done func()) {
	g.ending.Lock()
	defer g.ending.Unlock()
	g.mu.Lock()
	defer g.mu.Unlock()
	g.lastID = max(g.lastID+1, g.now().UnixMicro())
	for _, o := range offsets {
		g.storing[queueOf(o)]++
		reset := metadata.PendingReset{ID: g.lastID, Offset: o.Offset, Consumers: consumers}
		changes = append(changes, metadata.BeginReset(queueOf(o), reset))
	}
	return changes, func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		for _, o := range offsets {
			g.storing[queueOf(o)]--
			if g.storing[queueOf(o)] == 0 {
				delete(g.storing, queueOf(o))
			}
		}
	}
}

// IgnoresCommit reports whether a consumer's commit may be from before a reset. It allocates nothing for a queue
// without a pending reset.
func (g *Gate) IgnoresCommit(group, topic []byte, queueID int32) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.storing[metadata.GroupQueue{Group: string(group), Topic: string(topic), QueueID: queueID}] > 0 {
		return true
	}
	reset, pending := g.tables.PendingReset(group, topic, queueID)
	if !pending || reset.Consumers == metadata.Broadcasting {
		return false
	}
	return g.openLocked(metadata.GroupQueue{Group: string(group), Topic: string(topic), QueueID: queueID}, reset) != nil
}

// returnTime is how long members have to reach a node that has just started. A silent member stays a member as long.
const returnTime = 2 * time.Minute

// AwaitsMembers reports whether a queue has a pending reset that was made under members, and whether these members may
// be running although this node has no heartbeat of them (Facts-Only).
func (g *Gate) AwaitsMembers(group, topic []byte, queueID int32) bool {
	reset, pending := g.tables.PendingReset(group, topic, queueID)
	if !pending || reset.Consumers != metadata.Members {
		return false
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	p := g.openLocked(metadata.GroupQueue{Group: string(group), Topic: string(topic), QueueID: queueID}, reset)
	return p != nil && g.now().Sub(p.since) < returnTime
}

// IsFollowed reports whether a consumer has begun at the offset of a queue's pending reset. Such a reset moves no
// consumer. It stays pending only for a reminder that may still run.
func (g *Gate) IsFollowed(q metadata.GroupQueue) bool {
	reset, pending := g.tables.PendingReset([]byte(q.Group), []byte(q.Topic), q.QueueID)
	g.mu.Lock()
	defer g.mu.Unlock()
	p := g.progress[q]
	return pending && p != nil && p.id == reset.ID && p.followed
}

// openLocked returns the progress of a pending reset, or nil if the reset is over. It is over as well once the stored
// offset has changed: by a pop, by a tool, by a deletion, or under a leader of a release without pending resets.
func (g *Gate) openLocked(q metadata.GroupQueue, reset metadata.PendingReset) *progress {
	broadcasts := reset.Consumers == metadata.Broadcasting
	stored, ok := g.tables.ConsumerOffset(q.Group, q.Topic, q.QueueID)
	if !broadcasts && (!ok || stored != reset.Offset) {
		return nil
	}
	p := g.progress[q]
	if p == nil || p.id != reset.ID {
		p = g.newProgress(reset, p)
		g.progress[q] = p
	}
	if p.followed && !g.mayEmptyCache(p) {
		return nil
	}
	if (broadcasts || p.broadcast) && g.now().Sub(p.broadcastSince) > broadcastTime {
		return nil
	}
	p.lastOpen = g.now()
	return p
}

// newProgress begins the progress of a reset. earlier is the progress of the queue's last reset, or nil.
func (g *Gate) newProgress(reset metadata.PendingReset, earlier *progress) *progress {
	p := &progress{
		id:             reset.ID,
		offset:         reset.Offset,
		since:          g.now(),
		broadcastSince: g.now(),
		sent:           map[uint64]sentReminder{},
		notices:        map[uint64]*notice{},
	}
	if earlier != nil {
		p.sent = earlier.sent
	}
	return p
}

// Sweep calls end for each pending reset that is over. end must not wait. What it proposes precedes every later reset.
func (g *Gate) Sweep(end func(command.Change)) {
	g.ending.Lock()
	defer g.ending.Unlock()
	for _, q := range g.finished() {
		end(metadata.EndReset(q))
	}
}

// finished returns the queues whose pending resets are over, and forgets the progress of old resets.
func (g *Gate) finished() (queues []metadata.GroupQueue) {
	g.mu.Lock()
	defer g.mu.Unlock()
	pending := g.tables.PendingResets()
	maps.DeleteFunc(g.progress, func(q metadata.GroupQueue, p *progress) bool {
		return pending[q].ID != p.id && g.age(p.lastOpen) > keepTime
	})
	for q, reset := range pending {
		if g.storing[q] == 0 && g.openLocked(q, reset) == nil {
			queues = append(queues, q)
		}
	}
	return queues
}
