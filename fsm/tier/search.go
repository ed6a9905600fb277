package tier

import (
	"context"
	"math"
	"sort"

	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/fsm/queues"
)

// goal is a store time or a physical offset. Both never decrease along a queue.
type goal struct{ millis, position int64 }

func atTime(millis int64) goal       { return goal{millis, math.MinInt64} }
func atPosition(position int64) goal { return goal{math.MinInt64, position} }

func (g goal) reachedBy(millis, position int64) bool {
	return millis >= g.millis && position >= g.position
}

// OffsetByTime is that of the store, for the whole history.
func (s *Source) OffsetByTime(topic string, queueID int32, millis int64) (int64, error) {
	local, err := s.Store.OffsetByTime(topic, queueID, millis)
	return s.search(topic, queueID, atTime(millis), local, err)
}

// LastOffsetByTime is that of the store, for the whole history.
func (s *Source) LastOffsetByTime(topic string, queueID int32, millis int64) (int64, error) {
	local, err := s.Store.LastOffsetByTime(topic, queueID, millis)
	q := s.tables.TieredQueue(topic, queueID)
	if q.Empty() {
		return local, err
	}
	next, err := s.OffsetByTime(topic, queueID, min(millis, math.MaxInt64-1)+1)
	return max(next-1, q.First), err
}

// OffsetAtPosition is that of the store, for the whole history.
func (s *Source) OffsetAtPosition(topic string, queueID int32, position int64) (int64, error) {
	local, err := s.Store.OffsetAtPosition(topic, queueID, position)
	return s.search(topic, queueID, atPosition(position), local, err)
}

// search returns the first offset that has reached a goal. The store was asked first, and its result holds unless that
// offset is tiered by now.
func (s *Source) search(topic string, queueID int32, g goal, local int64, localErr error) (int64, error) {
	q := s.tables.TieredQueue(topic, queueID)
	if q.Empty() {
		return local, localErr
	}
	tier := s.tables.Tier()
	life := lifeIn(tier, topic, queueID)
	segment, found := s.firstToReach(tier, life, g)
	if !found || g.millis > q.LastMillis {
		return max(local, q.End), localErr
	}
	if g.reachedBy(0, life.since) {
		return q.First, nil
	}
	type key struct {
		queueLife
		goal
	}
	if offset, known := s.loader.cache.get(key{life, g}).(int64); known {
		return max(offset, q.First), nil
	}
	if x, cached := s.loader.cache.get(indexFrame(segment)).(*index); cached {
		if offset, within := s.narrow(x, life, g); within == nil {
			return max(offset, q.First), nil
		}
	}
	s.fetches.start(key{life, g}, func(ctx context.Context) error {
		offset, err := s.searchBucket(ctx, life, g)
		if err == nil {
			s.loader.cache.put(key{life, g}, offset, 0, func() {})
		}
		return err
	}, func() { s.announce(life.queueName, q.End) })
	return q.First, queues.ErrFetching
}

// firstToReach returns the first tiered segment whose last record has reached a goal.
func (s *Source) firstToReach(tier *metadata.Tier, life queueLife, g goal) (command.TieredSegment, bool) {
	segments := tier.SegmentsFrom(life.since)
	i := sort.Search(len(segments), func(i int) bool {
		return g.reachedBy(segments[i].NewestMillis, segments[i].From+s.SegmentSize()-1)
	})
	if i == len(segments) {
		return command.TieredSegment{}, false
	}
	return segments[i], true
}

// narrow returns the result of a search if the index alone gives it, and otherwise the block that has the result.
func (s *Source) narrow(x *index, life queueLife, g goal) (offset int64, within *place) {
	q := x.queue(life.queueName)
	i := sort.Search(len(q.blocks), func(i int) bool {
		return g.reachedBy(q.blocks[i].lastMillis, q.blocks[i].lastPosition)
	})
	if i == len(q.blocks) {
		return q.end, nil
	}
	b := q.blocks[i]
	unneeded := s.tables.TieredQueue(life.topic, life.id).From(b.first).First >= b.end() // It may have been deleted.
	if unneeded || b.count == 1 || g.reachedBy(0, x.segment.From) {
		return b.first, nil
	}
	p := x.place(life.queueName, b)
	return 0, &p
}

func (s *Source) searchBucket(ctx context.Context, life queueLife, g goal) (int64, error) {
	tier := s.tables.Tier()
	segment, found := s.firstToReach(tier, life, g)
	if !found { // Its row was dropped meanwhile.
		return tier.Topics[life.topic].Queues[life.id].End, nil
	}
	x, err := s.loader.index(ctx, segment)
	if err != nil {
		return 0, err
	}
	offset, within := s.narrow(x, life, g)
	if within == nil {
		return offset, nil
	}
	b, err := s.loader.block(ctx, *within, 0, nil)
	if err != nil {
		return 0, err
	}
	return b.search(g), nil
}
