package messaging

import (
	"context"
	"maps"
	"sync"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/raftnode"
)

// ConsumerOffsets decides where a consumer group starts, and commits and resets its offsets.
type ConsumerOffsets struct {
	s        *Service
	gatherer offsetGatherer
	skipping sync.Mutex // is held while the skips of a consumer group are changed
	// restarted is when this node started with messages from an earlier run. It is zero on a new node.
	restarted time.Time
}

const (
	// gatherFull is how many gathered offsets are proposed without further waiting.
	gatherFull = 1024
	// gatherKept is how many queues are remembered before idle ones are forgotten.
	gatherKept = 50_000
	// gatherSoon is the wait after HurryCommits. It still gathers the commits that a client sends for all its queues.
	gatherSoon = 5 * time.Millisecond
)

// offsetGatherer collects consumer offsets for a moment and proposes them in one command. Only the leader gathers.
type offsetGatherer struct {
	s      *Service
	wake   chan struct{} // an offset is dirty
	soon   chan struct{} // propose after gatherSoon
	urgent chan struct{} // propose now

	mu      sync.Mutex
	queues  map[offsetKey]*gatheredOffset
	dirty   []*gatheredOffset
	waiters []func(error) // are called when the dirty offsets are applied
	closed  bool
}

type offsetKey struct {
	group, topic string
	queueID      int32
}

type gatheredOffset struct {
	command.ConsumerOffset
	dirty    bool
	inFlight int // commands with an offset of this queue that are proposed and not yet applied
}

func (o *gatheredOffset) pending() bool { return o.dirty || o.inFlight > 0 }

func (g *offsetGatherer) init(s *Service) {
	g.s, g.queues = s, map[offsetKey]*gatheredOffset{}
	g.wake, g.soon, g.urgent = make(chan struct{}, 1), make(chan struct{}, 1), make(chan struct{}, 1)
}

// Commit stores a group's offset in a queue, on the leader, and reports whether that needs a command. It calls
// done, unless that is nil, once the offset is applied or lost. It allocates nothing for a queue that it knows.
// The commit succeeds without an effect while a reset of the queue is pending.
func (co *ConsumerOffsets) Commit(group, topic []byte, queueID int32, offset int64, done func(error)) (gathered bool) {
	return co.gather(group, topic, queueID, offset, false, done)
}

// Set is Commit for an operator's tool, whose offset replaces a pending reset.
func (co *ConsumerOffsets) Set(group, topic []byte, queueID int32, offset int64, done func(error)) (gathered bool) {
	return co.gather(group, topic, queueID, offset, true, done)
}

func (co *ConsumerOffsets) gather(
	group, topic []byte, queueID int32, offset int64, byTool bool, done func(error),
) (gathered bool) {
	co.s.readers.notePull(group, topic, co.s.Now())
	co.s.LightQueues.noteCommit(group, topic)
	g := &co.gatherer
	g.mu.Lock()
	o, closed := g.queues[offsetKey{string(group), string(topic), queueID}], g.closed
	if o == nil {
		o = &gatheredOffset{}
		o.Group, o.Topic, o.QueueID = string(group), string(topic), queueID
		g.queues[offsetKey{o.Group, o.Topic, queueID}] = o
	}
	gathered = !closed && (byTool || !co.s.Resets.IgnoresCommit(group, topic, queueID))
	if gathered && !o.pending() {
		have, ok := co.s.tables.ConsumerOffset(o.Group, o.Topic, queueID)
		gathered = !ok || have != offset
	}
	if gathered {
		o.Offset = offset
		g.markLocked(o, done)
	}
	g.mu.Unlock()
	switch {
	case gathered || done == nil:
	case closed:
		done(co.s.Stopping())
	default:
		done(nil)
	}
	return gathered
}

// HurryCommits shortens the wait of the offsets that are gathered now.
func (co *ConsumerOffsets) HurryCommits() { signal(co.gatherer.soon) }

// AfterCommits calls done once every offset that was gathered for a queue is applied or lost. It returns false, and
// does not call done, if there is none.
func (co *ConsumerOffsets) AfterCommits(group, topic string, queueID int32, done func(error)) bool {
	g := &co.gatherer
	g.mu.Lock()
	defer g.mu.Unlock()
	o := g.queues[offsetKey{group, topic, queueID}]
	if o == nil || !o.pending() || g.closed {
		return false
	}
	g.markLocked(o, done) // an offset in flight is proposed once more; the log's order makes that wait for the first
	signal(g.urgent)
	return true
}

func (g *offsetGatherer) markLocked(o *gatheredOffset, done func(error)) {
	if !o.dirty {
		o.dirty = true
		g.dirty = append(g.dirty, o)
	}
	if done != nil {
		g.waiters = append(g.waiters, done)
	}
	signal(g.wake)
	if len(g.dirty) >= gatherFull {
		signal(g.urgent)
	}
}

// run proposes what was gathered until the Service is closed.
func (g *offsetGatherer) run() {
	for {
		select {
		case <-g.wake:
		case <-g.s.ctx.Done():
			return
		}
		due, soon := time.After(g.s.OffsetGather), g.soon
		for due != nil {
			select {
			case <-soon:
				due, soon = time.After(gatherSoon), nil
			case <-due:
				due = nil
			case <-g.urgent:
				due = nil
			case <-g.s.ctx.Done():
				return
			}
		}
		if commit, done := g.take(); len(commit.Offsets) > 0 {
			if err := g.s.proposeChange(command.KindOffsetsCommit, commit, done); err != nil {
				done(err)
			}
		}
	}
}

// take returns the command of the dirty offsets and the function that takes its outcome. The offsets of a command that
// failed are dropped, because clients send them again every 5 s.
func (g *offsetGatherer) take() (commit command.OffsetsCommit, done func(error)) {
	g.mu.Lock()
	defer g.mu.Unlock()
	offsets, waiters := g.dirty, g.waiters
	g.dirty, g.waiters, commit.Millis = nil, nil, g.s.Offsets.startMillis()
	select {
	case <-g.soon: // it was meant for these offsets
	default:
	}
	for _, o := range offsets {
		o.dirty = false
		o.inFlight++
		commit.Offsets = append(commit.Offsets, o.ConsumerOffset)
	}
	return commit, func(err error) {
		g.mu.Lock()
		for _, o := range offsets {
			o.inFlight--
		}
		if len(g.queues) > gatherKept {
			maps.DeleteFunc(g.queues, func(_ offsetKey, o *gatheredOffset) bool { return !o.pending() })
		}
		g.mu.Unlock()
		for _, done := range waiters {
			done(err)
		}
	}
}

// startMillis returns command.OffsetsCommit.Millis.
func (co *ConsumerOffsets) startMillis() int64 {
	if !co.s.tables.Directory().Several() {
		return 0
	}
	return co.s.Now().UnixMilli()
}

// drop fails the gathered offsets that were not proposed yet, when this node does not lead any more.
func (g *offsetGatherer) drop() {
	_, done := g.take()
	done(g.s.typed(raftnode.ErrNotLeader))
}

// close fails all gathered and later offsets.
func (g *offsetGatherer) close() {
	g.mu.Lock()
	g.closed = true
	g.mu.Unlock()
	g.drop()
}

// RefreshStart asks the other shares of a topic whether a group has begun there, and waits a moment at most. Without
// it, PullStart gives a new group the messages of the last seconds too.
func (co *ConsumerOffsets) RefreshStart(ctx context.Context, group, topic string) {
	if co.s.Refresh == nil || record.OfGroup(topic) {
		return
	}
	var doubted []string
	for name, start := range co.s.tables.Directory().OtherShares(group, topic) {
		if start == nil {
			doubted = append(doubted, name)
		}
	}
	if len(doubted) > 0 {
		co.s.Refresh(ctx, doubted)
	}
}

// AtTime returns the offset of the first message that was stored at or after a time, or the queue's end if all are
// older. With last, it returns the offset of the last message that was stored at or before the time.
func (co *ConsumerOffsets) AtTime(topic string, queueID int32, millis int64, last bool) (int64, error) {
	search := co.s.Queues.OffsetByTime
	if last {
		search = co.s.Queues.LastOffsetByTime
	}
	offset, err := search(topic, queueID, millis)
	return offset, co.s.typed(err)
}
