package queues

import (
	"raftmq/fsm/metadata"
	"raftmq/fsm/pop/inflight"
)

// Bounds is the part of the store that knows where queues begin and end.
type Bounds interface {
	MinOffset(topic string, queueID int32) int64
	MaxOffset(topic string, queueID int32) int64
}

// Span is the offsets of a queue that consumers see: First up to, but not including, End.
type Span struct {
	// Floor is where the queue ended when its topic was last deleted, else 0. Offsets continue from
	// there, so it stands for the offset 0 of a new topic.
	Floor int64
	// First is above Floor when messages have expired.
	First, End int64
}

// SpanOf returns the span of a queue now.
func SpanOf(bounds Bounds, tables *metadata.Tables, topic string, queueID int32) Span {
	floor := tables.QueueFloor([]byte(topic), queueID)
	first := max(tables.QueueFirst([]byte(topic), queueID), floor)
	span := spanAbove(bounds, topic, queueID, floor, first)
	// A trim changes the tables before the store, so they are read after it.
	if tiered := tables.TieredQueue(topic, queueID); !tiered.Empty() {
		span.First, span.End = tiered.First, max(span.End, tiered.End)
	}
	return span
}

// spanAbove returns the span of a queue whose messages below the offset first are hidden.
func spanAbove(bounds Bounds, topic string, queueID int32, floor, first int64) Span {
	return Span{
		Floor: floor,
		First: max(bounds.MinOffset(topic, queueID), first),
		End:   max(bounds.MaxOffset(topic, queueID), first),
	}
}

// Filled returns the ids of those of a topic's first n queues that hold messages. Only these can have a backlog.
// Callers do not change the result.
type Filled func(topic string, n int32) []int32

// FilledOf returns a Filled for one report, for use by one goroutine. It looks at each topic once, so empty queues cost
// nothing for each further group.
func FilledOf(bounds Bounds, tables *metadata.Tables) Filled {
	known := map[string][]int32{}
	return func(topic string, n int32) []int32 {
		ids, ok := known[topic]
		if ok {
			return ids
		}
		for id := range n {
			if bounds.MaxOffset(topic, id) == 0 {
				continue
			}
			if span := SpanOf(bounds, tables, topic, id); span.First < span.End {
				ids = append(ids, id)
			}
		}
		known[topic] = ids
		return ids
	}
}

// Span returns the span of a queue of this node now.
func (r *Reader) Span(topic string, queueID int32) Span {
	return SpanOf(r.cfg.Source, r.cfg.Tables, topic, queueID)
}

// Next is the offset of the message that a group gets next. committed is 0 without a commit.
func (s Span) Next(committed int64) int64 { return min(max(committed, s.First), s.End) }

// Lag is how many messages a group has still to consume. Those that are gone do not count.
func (s Span) Lag(committed int64) int64 { return s.End - s.Next(committed) }

// Backlog is how far a group is behind in a queue.
type Backlog struct {
	// Oldest is the offset of the first message that the group has not consumed.
	Oldest int64
	// Untaken is the offset from which on it has taken nothing.
	Untaken int64
	// Lag counts the messages that it has not consumed. InFlight of them are with a consumer, and Returned were
	// popped, have failed, and wait in their queue for the retry.
	Lag, InFlight, Returned int64
	// Unfinished means that offsets alone do not give the lag: the group has popped messages after Oldest, or some
	// are the retries of other groups.
	Unfinished bool
}

// Backlog returns the backlog of a group that pulls or pops. committed is 0 without a commit.
func (s Span) Backlog(popped *inflight.State, group, topic string, queueID int32, committed int64) Backlog {
	p, ok := popped.Progress(inflight.KeyOf(group, topic, queueID), s.First)
	if !ok {
		return Backlog{Oldest: s.Next(committed), Untaken: s.Next(committed), Lag: s.Lag(committed)}
	}
	return Backlog{s.Next(p.Lowest), s.Next(p.Next), s.Lag(p.Next) + p.Unfinished, p.InFlight, p.Returned, true}
}
