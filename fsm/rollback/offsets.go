package rollback

import (
	"errors"
	"net/netip"
	"slices"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/metadata"
	"raftmq/fsm/queues"
)

// Sender is the kind of client that a request shows. It says where the request's offset can come from.
type Sender uint8

const (
	// AnyConsumer is a consumer whose request does not show its kind, as a one-way commit does not.
	AnyConsumer Sender = iota
	// Push is a push consumer. It has all its offsets from the cluster.
	Push
	// LitePull is a lite pull consumer. It has its offsets from the cluster, or from a seek that begins with lookups.
	LitePull
	// PlainPull is a pull consumer whose application chooses the offset of each pull.
	PlainPull
	// Tool is a client that waits for the response to its commit. It may name any offset.
	Tool
)

func (s Sender) seeks() bool { return s == LitePull || s == PlainPull }

// Consumer is the sender of a pull or of a commit, in one queue.
type Consumer struct {
	// Conn identifies the connection, and is closed when the connection is.
	Conn         <-chan struct{}
	Host         netip.Addr
	Group, Topic []byte
	QueueID      int32
	Broadcasting bool
	Sender       Sender
	// ByOperator says that a Tool's commit is an operator's choice. The commits of Go's consumers look like a Tool's.
	ByOperator bool
	// MayBePush says that a PlainPull may be a push consumer whose heartbeat has not arrived yet.
	MayBePush bool
	// Forwarded says that a follower has passed the commit on, so that Conn is not the consumer's own connection.
	Forwarded bool
	// Heartbeats knows the connection by ConnID.
	Heartbeats Heartbeats
	ConnID     uint64
}

func (c Consumer) queue() queue { return queue{string(c.Topic), c.QueueID} }

func (c Consumer) groupQueue() groupQueue { return groupQueue{string(c.Group), c.queue()} }

// isBuiltin reports whether the consumer group belongs to tools, which read at any offset.
func (c Consumer) isBuiltin() bool { return slices.Contains(record.BuiltinGroups, string(c.Group)) }

// choosesOffsets reports whether the sender is known not to be a push consumer, so that no stored offset binds it.
func (c Consumer) choosesOffsets() bool { return c.Sender.seeks() && !c.MayBePush || c.ByOperator }

// readers returns the consumer group, and the host if that has offsets of its own. The last one owns the offset.
func (c Consumer) readers() []metadata.QueueReader {
	group := metadata.QueueReader{Group: string(c.Group), Topic: string(c.Topic), QueueID: c.QueueID}
	if !c.Broadcasting {
		return []metadata.QueueReader{group}
	}
	host := group
	host.Host = c.Host.String()
	return []metadata.QueueReader{group, host}
}

// caches returns the reader that stands for the members which have kept their buffers.
func (c Consumer) caches() metadata.QueueReader { return c.readers()[0].Caches() }

type queue struct {
	topic string
	id    int32
}

type groupQueue struct {
	group string
	queue
}

// connection is what one connection has shown since the rollback.
type connection struct {
	queues  map[groupQueue]*progress
	lookups map[queue]*lookups
	queries map[groupQueue]bool // the consumers that have asked for their stored offset, until their first pull
}

// progressOf returns nil for a consumer that was never judged. conn may be nil.
func (conn *connection) progressOf(c Consumer) *progress {
	if conn == nil {
		return nil
	}
	return conn.queues[c.groupQueue()]
}

// begin returns the progress of a consumer, which it creates at the first call.
func (conn *connection) begin(c Consumer, now time.Time) *progress {
	p := conn.progressOf(c)
	if p == nil {
		p = &progress{host: c.Host, connID: c.ConnID}
		conn.queues[c.groupQueue()] = p
		conn.join(c, now)
	}
	return p
}

// progress is what a connection has shown for one consumer group in one queue.
type progress struct {
	host       netip.Addr
	connID     uint64
	ownOffsets bool // its latest pull was that of a broadcasting consumer

	valid        bool  // it has pulled at a valid offset, so its later offsets follow from this log
	hostReturned bool  // its return was noted for its host too
	suspected    int64 // the offset with which it has raised a suspicion, or 0
	stalePull    int64 // the offset from which it was moved back, or 0
	staleCommit  int64 // the stale offset that it may commit until it has consumed something, or 0
	lastPull     int64 // the offset of its latest valid pull
	// The latest valid pull has shown whether the consumer may pull before it has finished its earlier messages, and
	// whether it then finishes them in the order of their arrival.
	fetchesAhead, consumesInOrder bool
	// choosesOffsets says that its latest valid pull was that of a known pull consumer.
	choosesOffsets bool
	// buffers is set for a consumer that was moved back without dropping the queue. Its application may still be
	// working on lost messages, whose offsets it commits.
	buffers    bool
	beganEmpty bool   // it has just taken the queue or was told to drop the queue, so it inherits no buffer
	refused    int64  // the latest commit that was refused because of its buffer, or 0
	revoked    *claim // a lookup that no longer counts for it, until its next pull
	// followedReset is the time of the last reset after which it has pulled at a valid offset, or 0.
	followedReset int64
}

// connectionLocked keeps nothing for a connection that has ended, since Closed may have run already.
func (g *Guard) connectionLocked(id <-chan struct{}) *connection {
	g.followProofLocked()
	conn := g.conns[id]
	if conn != nil {
		return conn
	}
	conn = &connection{
		queues:  map[groupQueue]*progress{},
		lookups: map[queue]*lookups{},
		queries: map[groupQueue]bool{},
	}
	select {
	case <-id:
	default:
		g.conns[id] = conn
	}
	return conn
}

// Closed forgets a connection.
func (g *Guard) Closed(conn <-chan struct{}) {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.conns, conn)
}

// Undecided is returned for a stale offset instead of the place to continue, while the verdict needs the bucket or the
// leader. The consumer then gets nothing, commits nothing, and asks again.
const Undecided = -1

// unrecorded is returned instead of the place to continue, if the move needs recordBuffer first.
const unrecorded = -2

// Pull checks the offset of a pull, and the offset that the pull commits, which is negative if there is none. If one of
// them is stale, Pull returns where the consumer must continue. The queue and the consumer group must exist.
func (g *Guard) Pull(c Consumer, offset, commit int64) (resume int64, stale bool) {
	if !g.Active() || c.isBuiltin() {
		return 0, false
	}
	resume, stale = g.judgePull(c, offset, commit)
	if resume == unrecorded && g.recordBuffer(c, offset) == nil {
		resume, stale = g.judgePull(c, offset, commit)
	}
	if resume == unrecorded {
		return Undecided, true
	}
	return resume, stale
}

func (g *Guard) judgePull(c Consumer, offset, commit int64) (resume int64, stale bool) {
	highest := max(offset, commit)
	beyond := g.beyondEnd(c, highest)
	g.mu.Lock()
	defer g.mu.Unlock()
	position, judged := g.positionLocked(c, highest, beyond)
	if !judged {
		return 0, false
	}
	conn := g.connectionLocked(c.Conn)
	p := conn.begin(c, g.cfg.Now())
	p.ownOffsets = c.Broadcasting
	dropsQueue := commit >= 0 // Only a consumer that commits in its pulls can be told to do so.
	if g.beginsEmpty(c, conn, highest) {
		p.beganEmpty = true
		p.buffers = p.refused > 0 // It has inherited a buffer if a commit came first.
	}
	g.updateBuffer(c, p, position)
	switch {
	case dropsQueue && (p.buffers || beyond && commit > offset): // Its cache can hold lost messages.
		resume, _ = g.resumeOffset(c, position)
		stale = true
	case p.revoked != nil && highest > p.revoked.resume:
		resume, stale = p.revoked.resume, true
	case !p.valid:
		resume, stale = g.judge(c, conn, position, highest, beyond)
	}
	reason := "a consumer may have an offset of lost messages, and is moved back"
	if !stale {
		resume, stale = g.judgeAfterReset(c, p, highest, true)
		reason = "a consumer may have missed a reset since the rollback, and is moved back; " +
			"`raftmq cluster end-rollback` ends these moves"
	}
	if stale && resume == Undecided {
		return Undecided, true
	}
	if stale && !dropsQueue && g.lacksRecord(c, offset) {
		return unrecorded, true
	}
	if stale && dropsQueue && !g.hasStoredOffset(c) {
		first, _ := g.cfg.Span(string(c.Topic), c.QueueID)
		resume = min(resume, max(commit, first)) // The queue that it drops can hold messages from before the rollback.
	}
	p.revoked = nil
	if c.Sender.seeks() { // A seek counts for one pull.
		conn.lookups[c.queue()].seeks = false
	}
	if stale {
		if p.staleCommit == 0 {
			g.cfg.Logger.Info(reason, "client", c.Host, "consumer-group", string(c.Group), "topic", string(c.Topic),
				"queue", c.QueueID, "from", offset, "to", resume)
		}
		p.noteMove(offset, dropsQueue)
		return resume, true
	}
	p.lastPull = offset
	// A push consumer that has committed would also commit in this pull.
	p.fetchesAhead = c.Sender != PlainPull || c.MayBePush && p.refused == 0
	p.consumesInOrder = c.Sender == LitePull
	p.choosesOffsets = c.choosesOffsets()
	if !p.valid || c.Broadcasting && !p.hostReturned {
		p.valid, p.hostReturned = true, c.Broadcasting
		for _, reader := range c.readers() {
			g.returns[reader] = max(g.returns[reader], p.stalePull)
		}
	}
	return 0, false
}

func (g *Guard) storedOffset(c Consumer) (int64, bool) {
	return g.cfg.Tables.ConsumerOffset(string(c.Group), string(c.Topic), c.QueueID)
}

// readableStoredOffset returns the stored offset, or the first offset of the queue if that is higher.
func (g *Guard) readableStoredOffset(c Consumer) (offset int64, isStored bool) {
	first, _ := g.cfg.Span(string(c.Topic), c.QueueID)
	stored, isStored := g.storedOffset(c)
	return max(stored, first), isStored
}

func (g *Guard) hasStoredOffset(c Consumer) bool {
	_, isStored := g.storedOffset(c)
	return isStored
}

// Commit checks an offset that is committed without a pull. If it is stale, Commit returns where the consumer group
// must continue.
func (g *Guard) Commit(c Consumer, offset int64) (resume int64, stale bool) {
	if !g.Active() {
		return 0, false
	}
	beyond := g.beyondEnd(c, offset)
	g.mu.Lock()
	defer g.mu.Unlock()
	position, judged := g.positionLocked(c, offset, beyond)
	if !judged {
		return 0, false
	}
	conn := g.connectionLocked(c.Conn)
	p := conn.progressOf(c)
	buffers := p == nil && !c.ByOperator && g.inheritedBuffer(c, position) > 0
	if buffers && !c.Forwarded {
		p = conn.begin(c, g.cfg.Now())
	}
	if p != nil {
		g.updateBuffer(c, p, position)
		buffers = p.buffers
	}
	if p != nil && g.followsFromPulls(c, p, offset) && !beyond {
		if resume, stale = g.judgeAfterReset(c, p, offset, false); stale {
			return resume, true
		}
		p.staleCommit = 0
		p.refused = 0
		p.buffers = false
		return 0, false
	}
	// The connection's pulls do not vouch for this offset, even if they have followed a reset.
	if resume, stale = g.judgeAfterReset(c, nil, offset, false); !stale {
		resume, stale = g.judge(c, conn, position, offset, beyond || buffers)
	}
	if stale && resume != Undecided && p != nil && buffers {
		p.refused = offset
	}
	return resume, stale
}

// judge decides about an offset that does not follow from the earlier pulls of its connection. suspect says that no
// lookup and no earlier return can explain the offset, as with an offset beyond the end of the queue.
func (g *Guard) judge(c Consumer, conn *connection, position, offset int64, suspect bool) (resume int64, stale bool) {
	resume, lastValid := g.resumeOffset(c, position)
	switch {
	case offset <= lastValid:
		return 0, false
	case resume == Undecided:
		return Undecided, suspect || g.mayBeStale(c, offset)
	case suspect:
		return resume, true
	case g.mayBeStale(c, offset) && conn.lookups[c.queue()].attribute(c, offset, resume, g.cfg.Now()):
		return 0, false
	}
	return resume, g.mayBeStale(c, offset)
}

// resumeOffset returns where a stale consumer continues, or Undecided. Offsets up to lastValid are valid.
func (g *Guard) resumeOffset(c Consumer, position int64) (resume, lastValid int64) {
	topic := string(c.Topic)
	first, end := g.cfg.Span(topic, c.QueueID)
	reused, known := g.firstReused(topic, c.QueueID, position)
	resume = reused
	from, doubted := g.cfg.Tables.DoubtedOffsets()
	committed, ok := g.storedOffset(c)
	if doubted { // This is what lowerDoubtedOffsets will store.
		limit, limitKnown := g.firstReused(topic, c.QueueID, from)
		committed, known = min(committed, limit), known && limitKnown
	}
	if ok && !c.Broadcasting && committed <= end {
		resume = max(committed, first)
	}
	lastValid = max(reused, resume)
	if !known {
		return Undecided, lastValid
	}
	return resume, lastValid
}

// firstReused returns the first readable offset of a queue whose message was stored behind a position. While that is
// not known yet, it returns the queue's first offset, to which no consumer is moved: it would replay the whole tier.
func (g *Guard) firstReused(topic string, queueID int32, position int64) (offset int64, known bool) {
	first, _ := g.cfg.Span(topic, queueID)
	reused, err := g.cfg.Log.OffsetAtPosition(topic, queueID, position)
	if err != nil { // After damage, a redelivery is better than a loss.
		return first, !errors.Is(err, queues.ErrNotYet)
	}
	return max(reused, first), true
}

// Doubts reports whether an offset could be stale if the consumer named it on a new connection.
func (g *Guard) Doubts(c Consumer, offset int64) bool {
	_, marked := g.Position()
	return marked && (g.mayBeStale(c, offset) || g.lastReset(c) != 0)
}

// mayBeStale is false for an offset that a reader has reached since its return.
func (g *Guard) mayBeStale(c Consumer, offset int64) bool {
	readers := c.readers()
	r, returned := g.cfg.Tables.ReturnOf(readers[len(readers)-1])
	if !returned {
		return true
	}
	return offset <= r.StaleOffset || g.cfg.Now().Sub(time.UnixMilli(r.Millis)) < ReturnTime
}
