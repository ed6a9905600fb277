package rollback

import (
	"slices"
	"time"
)

const (
	// maxLookups bounds the offsets that are kept for one connection and queue.
	maxLookups = 16
	// maxStarting bounds the consumer groups that are kept as starting, for one connection and queue.
	maxStarting = 1024
	// claimTime is how long a consumer may take from a lookup to its pull.
	claimTime = time.Minute
)

// Heartbeats is what a Guard needs of clients.Registry.
type Heartbeats interface {
	Neighbors(conn uint64, group, topic []byte) (announced, pullConsumers, pushConsumers bool)
	HasPullConsumer(conn uint64, group []byte) bool
}

// lookups are the offsets of one queue that a connection has been told. They refer to the present log, so they are not
// stale for the consumer group that has asked. But a lookup does not name that consumer group.
type lookups struct {
	offsets []int64
	// Java's clients seek by asking for the first offset and then for the end. Their next pull can have any offset.
	askedForFirst, seeks bool

	groups   map[string]Sender // the consumer groups that have used the queue on this connection
	starting map[string]bool   // the consumer groups among them that have asked for a stored offset, and had none
	claim    *claim
}

// claim is a lookup that was attributed to a consumer group because no other consumer group was known.
type claim struct {
	group  string
	seek   bool
	resume int64 // where the consumer group would have continued without the lookup
	at     time.Time
}

func (conn *connection) lookupsIn(q queue) *lookups {
	if conn.lookups[q] == nil {
		conn.lookups[q] = &lookups{groups: map[string]Sender{}, starting: map[string]bool{}}
	}
	return conn.lookups[q]
}

// attribute reports whether a consumer has an offset from its own lookup. If the lookup may be another consumer
// group's, the result is false.
func (l *lookups) attribute(c Consumer, offset, resume int64, now time.Time) bool {
	if l == nil {
		return false
	}
	told := slices.Contains(l.offsets, offset)
	if told && l.starting[string(c.Group)] {
		return true
	}
	announced, othersSeek, othersPush := l.neighbors(c)
	needsNoHeartbeat := c.Sender == Tool || c.Sender == PlainPull
	ownOffset := told && !othersSeek && !othersPush && (announced || needsNoHeartbeat)
	ownSeek := l.seeks && c.Sender.seeks() && !othersSeek && announced
	if !ownOffset && !ownSeek {
		return false
	}
	l.claim = &claim{group: string(c.Group), seek: ownSeek, resume: resume, at: now}
	return true
}

// neighbors reports whether a heartbeat on the connection has named the consumer's consumer group, and which other
// consumers may use the queue on that connection.
func (l *lookups) neighbors(c Consumer) (announced, othersSeek, othersPush bool) {
	announced, othersSeek, othersPush = c.Heartbeats.Neighbors(c.ConnID, c.Group, c.Topic)
	for group, sender := range l.groups {
		switch {
		case group == string(c.Group):
		case sender == Push:
			othersPush = true
		default:
			othersSeek = true
		}
	}
	return announced, othersSeek, othersPush
}

// join notes the first pull of a consumer group in a queue. That consumer group may have started after the last
// heartbeat, and may have made a lookup that was attributed to another consumer group, which is then moved back.
func (conn *connection) join(c Consumer, now time.Time) {
	l := conn.lookupsIn(c.queue())
	l.groups[string(c.Group)] = c.Sender
	doubted := l.claim
	if doubted == nil || doubted.group == string(c.Group) || doubted.seek && !c.Sender.seeks() {
		return
	}
	l.claim = nil
	p := conn.queues[groupQueue{doubted.group, c.queue()}]
	if p != nil && now.Sub(doubted.at) < claimTime {
		p.valid = false
		p.revoked = doubted
	}
}

// AskedForStored notes that a consumer group asks for its stored offset. If it has none, a lookup follows.
func (g *Guard) AskedForStored(c Consumer) {
	g.noteQuery(c)
	if g.hasStoredOffset(c) {
		return
	}
	g.noteLookup(c.Conn, c.queue(), func(l *lookups) {
		if len(l.starting) < maxStarting {
			l.groups[string(c.Group)] = c.Sender
			l.starting[string(c.Group)] = true
		}
	})
}

// ToldFirst notes that a client is told the first offset of a queue.
func (g *Guard) ToldFirst(conn <-chan struct{}, topic string, queueID int32) {
	q := queue{topic, queueID}
	g.noteLookup(conn, q, func(l *lookups) { l.askedForFirst = true })
}

// ToldEnd notes that a client is told the end of a queue.
func (g *Guard) ToldEnd(conn <-chan struct{}, topic string, queueID int32, end int64) {
	q := queue{topic, queueID}
	g.Told(conn, topic, queueID, end)
	g.noteLookup(conn, q, func(l *lookups) {
		l.seeks = l.seeks || l.askedForFirst
		l.askedForFirst = false
	})
}

// Told notes any other offset that a client is told: the result of a search by time, or the start of a consumer group
// that has no offset in the queue.
func (g *Guard) Told(conn <-chan struct{}, topic string, queueID int32, offset int64) {
	q := queue{topic, queueID}
	g.noteLookup(conn, q, func(l *lookups) {
		if len(l.offsets) == maxLookups {
			l.offsets = slices.Delete(l.offsets, 0, 1)
		}
		l.offsets = append(l.offsets, offset)
	})
}

func (g *Guard) noteLookup(conn <-chan struct{}, q queue, note func(*lookups)) {
	if !g.Active() {
		return
	}
	first, end := g.cfg.Span(q.topic, q.id)
	if first == end { // The only offset of an empty queue is valid anyway.
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	note(g.connectionLocked(conn).lookupsIn(q))
}
