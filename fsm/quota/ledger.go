package quota

import (
	"context"
	"maps"
	"math/bits"
	"strings"
	"time"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/timer"
)

const (
	// readBatch is how many records are read at a time.
	readBatch = 256
	// backwardTime bounds how long one measurement reads records from before the node's start.
	backwardTime = 100 * time.Millisecond
	// dispatchPatience is how long a measurement waits for the consume queues to have the end of the log.
	dispatchPatience = time.Second
)

// Sizes says how the log is divided. It never changes.
type Sizes struct {
	// Stored has each record under one topic: a copy or a waiting message under the topic that it was sent to.
	Stored map[string]int64
	// holding has all bytes of the topics that hold such records.
	holding map[string]int64
}

// Bytes returns the size that lists show for a topic.
func (s *Sizes) Bytes(topic string) int64 { return max(s.Stored[topic], s.holding[topic]) }

// ledger derives Sizes from the store. The consume queues know the size of ordinary queues. The records of a queue that
// holds other topics' messages are read once each, and added up by segment, since the log is deleted by segments.
type ledger struct {
	store *store.Store
	got   store.GetResult

	cursors   map[queueID]*cursor
	bySegment map[int64]map[string]int64 // by the segment's first offset, and by owner
	byOwner   map[string]int64           // the sum of all segments
	timers    map[dueIn]int64            // bytes

	last      *Sizes // if it was exact
	low, high int64  // the range of the log then
}

type queueID struct {
	topic string
	id    int32
}

// cursor says that the records [from, to) of a queue are counted. newest is the physical offset of the last of them.
type cursor struct{ from, to, newest int64 }

// dueIn names the timer messages of a segment that are due shortly before a time.
type dueIn struct{ segment, millis int64 }

func newLedger(st *store.Store) ledger {
	return ledger{
		store:     st,
		cursors:   map[queueID]*cursor{},
		bySegment: map[int64]map[string]int64{},
		byOwner:   map[string]int64{},
		timers:    map[dueIn]int64{},
	}
}

// holdsOthers reports whether a topic has records that belong to other topics.
func holdsOthers(topic string) bool { return hides(topic) || record.OfGroup(topic) }

// hides reports whether a topic is one of the broker's in which messages wait.
func hides(topic string) bool {
	switch topic {
	case record.ScheduleTopic, record.TimerTopic, record.HalfTopic, record.CheckMaxTopic:
		return true
	}
	return false
}

// ownerOf returns the topic to which a record of a topic that holdsOthers was sent at first. It believes only the
// properties that the broker sets, or that access control checks in a client's send.
func ownerOf(v record.View, hidden bool) string {
	place, props := v.Topic(), v.Properties()
	if real, _ := record.Property(props, record.PropertyRealTopic); hidden && len(real) > 0 {
		place = real
	}
	if !record.OfGroup(place) {
		return string(place)
	}
	_, group, _ := strings.Cut(string(place[1:]), "%") // after %RETRY% or %DLQ%
	first := record.TopicOfCopy(group, props)
	if named, _ := record.Property(props, record.PropertyRetryTopic); record.OfGroup(named) {
		if origin, _ := record.Property(props, record.PropertyFirstTopic); len(origin) > 0 {
			first = string(origin)
		}
	}
	if !record.ValidTopic(first) {
		return string(place)
	}
	return first
}

// dueOf returns until when a record counts as a waiting timer message, or 0. A half message with a time counts too,
// because its commit is never refused.
func dueOf(q store.QueueSize, v record.View) (millis int64) {
	if q.Topic == record.TimerTopic && q.ID == record.TimerQueueID {
		return record.TimerOf(v.Properties()).Millis
	}
	if q.Topic == record.HalfTopic {
		if r, ok := timer.RequestOf(v.Properties()); ok {
			millis, _ = r.Due(v.StoreTimestamp())
		}
	}
	return min(millis, record.MaxTimerMillis)
}

// update returns the sizes of the log up to high, or nil if the store cannot say them now. Of a queue that is new to
// it, it counts the newest records first, so what has just been sent is always included.
func (l *ledger) update(ctx context.Context, high int64, now time.Time) (sizes *Sizes, counting bool) {
	low, _ := l.store.LogRange()
	if l.last != nil && low == l.low && high == l.high {
		return l.last, false
	}
	l.store.PublishedEnd() // This writes out the write buffers, for which dispatch would otherwise wait.
	if !l.awaitDispatch(ctx, high) || l.store.Replacing() {
		return nil, true
	}
	trimming := l.store.CleanedTo() < low // the queues may still have what was deleted
	l.dropBelow(low)
	sizes = &Sizes{Stored: map[string]int64{}, holding: map[string]int64{}}
	var holders []store.QueueSize
	for q := range l.store.QueueSizesAt(high) {
		if holdsOthers(q.Topic) {
			sizes.holding[q.Topic], holders = sizes.holding[q.Topic]+q.Bytes, append(holders, q)
		} else {
			sizes.Stored[q.Topic], counting = sizes.Stored[q.Topic]+q.Bytes, counting || !q.Exact
		}
	}
	deadline := time.Now().Add(backwardTime)
	for _, q := range holders {
		counting = !l.follow(ctx, q, now, deadline) || counting
	}
	if ctx.Err() != nil {
		return nil, true
	}
	for owner, bytes := range l.byOwner {
		sizes.Stored[owner] += bytes
	}
	if l.last, l.low, l.high = sizes, low, high; counting || trimming {
		l.last = nil
	}
	return sizes, counting
}

func (l *ledger) awaitDispatch(ctx context.Context, end int64) bool {
	for deadline := time.Now().Add(dispatchPatience); l.store.DispatchedTo() < end; time.Sleep(time.Millisecond) {
		if ctx.Err() != nil || time.Now().After(deadline) {
			return false
		}
	}
	return true
}

// dropBelow forgets the segments that were deleted. A queue that has no counted record left loses its cursor, since it
// may be freed and begin at 0 again.
func (l *ledger) dropBelow(low int64) {
	for segment, owners := range l.bySegment {
		if segment >= low {
			continue
		}
		for owner, bytes := range owners {
			if l.byOwner[owner] -= bytes; l.byOwner[owner] == 0 {
				delete(l.byOwner, owner)
			}
		}
		delete(l.bySegment, segment)
	}
	maps.DeleteFunc(l.cursors, func(_ queueID, c *cursor) bool { return c.newest < low })
	maps.DeleteFunc(l.timers, func(due dueIn, _ int64) bool { return due.segment < low })
}

// follow counts a queue's new records, and until the deadline its old ones. It reports whether all are counted.
func (l *ledger) follow(ctx context.Context, q store.QueueSize, now, deadline time.Time) bool {
	c := l.cursors[queueID{q.Topic, q.ID}]
	if c == nil {
		from := max(q.Min, q.Max-readBatch)
		c = &cursor{from: from, to: from, newest: -1}
		l.cursors[queueID{q.Topic, q.ID}] = c
	}
	for c.to < q.Max && ctx.Err() == nil {
		to := min(q.Max, c.to+readBatch)
		if !l.count(q, c, c.to, to, now) {
			return false
		}
		c.to = to
	}
	for c.from > q.Min && time.Now().Before(deadline) {
		from := max(q.Min, c.from-readBatch)
		if !l.count(q, c, from, c.from, now) {
			return false
		}
		c.from = from
	}
	return c.from <= q.Min
}

// counted is a record as the ledger needs it.
type counted struct {
	owner                string
	phyOffset, size, due int64
}

// count adds all records [from, to) of a queue, or none if one cannot be read now.
func (l *ledger) count(q store.QueueSize, c *cursor, from, to int64, now time.Time) bool {
	records, ok := l.read(q, from, to)
	if !ok {
		return false
	}
	for _, r := range records {
		segment := r.phyOffset - r.phyOffset%l.store.SegmentSize()
		if l.bySegment[segment] == nil {
			l.bySegment[segment] = map[string]int64{}
		}
		l.bySegment[segment][r.owner] += r.size
		l.byOwner[r.owner] += r.size
		c.newest = max(c.newest, r.phyOffset)
		if ahead := r.due - now.UnixMilli(); ahead > 0 {
			// The time is rounded up by less than 1 % of the delay, or a second, so that there are few entries.
			step := int64(1) << max(10, bits.Len64(uint64(ahead))-8)
			l.timers[dueIn{segment, r.due - r.due%step + step}] += r.size
		}
	}
	return true
}

func (l *ledger) read(q store.QueueSize, from, to int64) (records []counted, ok bool) {
	defer l.got.Release()
	req := store.GetRequest{Topic: []byte(q.Topic), QueueID: q.ID, Offset: from, MaxBytes: 4 << 20}
	for ; req.Offset < to; req.Offset = l.got.NextBeginOffset {
		req.MaxMsgs = int(to - req.Offset)
		if l.store.Get(&req, &l.got); l.got.NextBeginOffset <= req.Offset {
			return nil, false
		}
		for v := range l.got.Records {
			if v.QueueOffset() < to {
				owner := ownerOf(v, hides(q.Topic))
				records = append(records, counted{owner, v.PhyOffset(), int64(len(v)), dueOf(q, v)})
			}
		}
	}
	return records, true
}

// waitingTimers returns the bytes of the timer messages that are not due yet.
func (l *ledger) waitingTimers(now time.Time) (sum int64) {
	for due, bytes := range l.timers {
		if due.millis <= now.UnixMilli() {
			delete(l.timers, due)
		} else {
			sum += bytes
		}
	}
	return sum
}
