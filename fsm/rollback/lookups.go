package rollback

import (
	"math"
	"slices"
)

// maxLookups bounds the offsets that are kept for one connection and queue.
const maxLookups = 16

// lookups are the offsets of one queue that a connection may have taken from this node's responses. They refer to the
// present log, so they are the client's own choice and not stale.
type lookups struct {
	offsets []int64
	// end is the lowest end of the queue that the client has asked for. The response may have had a later end.
	end int64
	// Java's clients seek by asking for the first offset and then for the end. Their next pull can have any offset.
	askedForFirst, seeks bool
}

func (l *lookups) allows(offset int64) bool {
	return l != nil && (l.seeks || offset >= l.end || slices.Contains(l.offsets, offset))
}

// endSeek is called after a pull. Other consumer groups may share the connection, and have not asked to seek.
func (l *lookups) endSeek() {
	if l != nil {
		l.seeks = false
	}
}

// AskedForFirst notes a request for the first offset of a queue.
func (g *Guard) AskedForFirst(conn <-chan struct{}, topic string, queueID int32) {
	g.noteLookup(conn, queue{topic, queueID}, func(l *lookups, _ int64) { l.askedForFirst = true })
}

// AskedForEnd notes a request for the end of a queue.
func (g *Guard) AskedForEnd(conn <-chan struct{}, topic string, queueID int32) {
	g.noteLookup(conn, queue{topic, queueID}, func(l *lookups, end int64) {
		l.end = min(l.end, end)
		l.seeks = l.seeks || l.askedForFirst
		l.askedForFirst = false
	})
}

// LookedUp notes an offset that this node gives to a client: the result of a search by time, or the start of a consumer
// group that has no offset in the queue.
func (g *Guard) LookedUp(conn <-chan struct{}, topic string, queueID int32, offset int64) {
	g.noteLookup(conn, queue{topic, queueID}, func(l *lookups, end int64) {
		if offset >= end {
			l.end = min(l.end, end)
			return
		}
		if len(l.offsets) == maxLookups {
			l.offsets = slices.Delete(l.offsets, 0, 1)
		}
		l.offsets = append(l.offsets, offset)
	})
}

func (g *Guard) noteLookup(conn <-chan struct{}, q queue, note func(l *lookups, end int64)) {
	if _, ok := g.Position(); !ok {
		return
	}
	first, end := g.cfg.Span(q.topic, q.id)
	if first == end { // The only offset of an empty queue is valid anyway.
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	all := g.connectionLocked(conn).lookups
	if all[q] == nil {
		all[q] = &lookups{end: math.MaxInt64}
	}
	note(all[q], end)
}
