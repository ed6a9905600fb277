package queues

import (
	"math"
	"strings"
	"time"

	"raftmq/commitlog/record"
)

// From is where a client begins in a queue if the broker does not tell it.
type From uint8

// The first message is one of the other places.
const (
	FromOther From = iota
	FromLast
	FromTime
)

// PullStart returns where a pulling consumer group without an offset begins in a queue, or false if the client decides.
// A consumer group that has begun to consume the topic is not new: what was stored since then is its own, in every
// queue. A client that begins at a time decides in a new queue too, except in a retry topic, where it would begin at
// the end and skip messages.
func (r *Reader) PullStart(group, topic string, queueID int32, from From) (offset int64, ok bool, err error) {
	span, retry := r.Span(topic, queueID), strings.HasPrefix(topic, record.RetryPrefix)
	atFirst := r.isNew(topic, queueID, span) && (from != FromTime || retry || span.First == span.End)
	if atFirst && !retry {
		return span.First, true, nil
	}
	start, err := r.StartOf(group, topic, queueID, span)
	switch {
	case err != nil:
		return 0, false, err
	case !start.Begun:
		return span.First, atFirst, nil
	case start.Elsewhere && from == FromOther: // Its heartbeat may not have come yet, and it may want the end.
		return span.First, true, nil
	}
	return start.Offset, retry || start.Offset == span.First || from == FromLast, nil
}

// PopStart returns where a popping consumer group without an offset begins in a span of a queue, unless it has asked
// for the first message.
func (r *Reader) PopStart(group, topic string, queueID int32, span Span) (int64, error) {
	if r.isNew(topic, queueID, span) {
		return span.First, nil
	}
	start, err := r.StartOf(group, topic, queueID, span)
	return start.Offset, err
}

// isNew reports whether a new consumer group gets all messages of a queue. As in RocketMQ, it does if none has expired
// and the first message is still in memory. A first message whose place is not known yet counts as new (Facts-Only).
func (r *Reader) isNew(topic string, queueID int32, span Span) bool {
	if span.First > span.Floor {
		return false
	}
	phyOffset, known := r.cfg.Source.PositionAt([]byte(topic), queueID, span.First)
	return span.First == span.End || !known || r.cfg.Source.Hot(phyOffset)
}

// Start is from where on a queue belongs to a consumer group that has no offset in it.
type Start struct {
	// Offset is the queue's end, unless Begun says that the group has or may have begun with the topic earlier.
	Offset int64
	Begun  bool
	// Elsewhere says that the group is known to have begun, but only in other broker groups.
	Elsewhere bool
}

// StartOf returns the Start of a consumer group in a span of a queue, or ErrNotYet.
func (r *Reader) StartOf(group, topic string, queueID int32, span Span) (s Start, err error) {
	since, listed := r.startElsewhere(group, topic) // first, since a start moves from there to here
	position, here := r.cfg.Tables.Start(group, topic)
	doubted := since != never && since < r.cfg.Now().Add(-justHeard).UnixMilli()
	s = Start{Offset: span.End, Begun: here || listed || doubted, Elsewhere: listed && !here}
	if here {
		s.Offset, err = r.OffsetAtPosition(topic, queueID, position)
	}
	if since != never && err == nil {
		var offset int64
		offset, err = r.OffsetByTime(topic, queueID, since)
		s.Offset = min(s.Offset, offset)
	}
	s.Offset = span.Next(s.Offset)
	s.Begun = s.Begun || s.Offset < span.End
	return s, err
}

const (
	never = math.MaxInt64
	// justHeard is the doubt that remains after another broker group has answered. Unless it covers a message, a new
	// group gets the answers that it would get from RocketMQ.
	justHeard = time.Second
)

// startElsewhere returns the earliest time at which a group has begun with another share of a topic. It may have begun
// at any time in a broker group that is not heard; listed is false if there is only that doubt.
func (r *Reader) startElsewhere(group, topic string) (millis int64, listed bool) {
	millis = never
	if record.OfGroup(topic) {
		return millis, false
	}
	for name, start := range r.cfg.Tables.Directory().OtherShares(group, topic) {
		if start != nil {
			millis, listed = min(millis, start.Millis), true
		} else if r.cfg.Unheard == nil {
			continue
		} else if unheard := r.cfg.Unheard(name); unheard > 0 {
			millis = min(millis, r.cfg.Now().Add(-unheard).UnixMilli())
		}
	}
	return millis, listed
}
