package tier

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sort"

	"raftmq/fsm/command"
)

const (
	// aheadBlocks is how many blocks a sequential reader gets in advance.
	aheadBlocks = 8
	// mostLostIndexes is how many missing or damaged indexes a search goes around.
	mostLostIndexes = 8
)

// isLost reports whether an error concerns one object, and not the bucket as a whole.
func isLost(err error) bool { return errors.Is(err, os.ErrNotExist) || errors.Is(err, ErrDamaged) }

// locate finds the block with an offset by a binary search over the indexes. With the queue's previous block, it
// gallops from there instead. A lost index stops only the readers of its own segment.
func (s *Source) locate(ctx context.Context, life queueLife, offset int64, previous *place) (place, error) {
	candidates := s.tables.Tier().SegmentsFrom(life.since)
	stride := len(candidates)
	if previous != nil {
		candidates, stride = s.tables.Tier().SegmentsFrom(previous.segment), 0
	}
	var lost []error
	for probes := 0; len(candidates) > 0 && len(lost) < mostLostIndexes; probes++ {
		at := min(stride, len(candidates)/2)
		x, err := s.loader.index(ctx, candidates[at])
		if isLost(err) {
			lost = append(lost, err)
			candidates = slices.Concat(candidates[:at], candidates[at+1:])
			continue
		} else if err != nil {
			return place{}, err
		}
		q := x.queue(life.queueName)
		i := sort.Search(len(q.blocks), func(i int) bool { return q.blocks[i].end() > offset })
		switch {
		case i < len(q.blocks) && q.blocks[i].first <= offset:
			return x.place(life.queueName, q.blocks[i]), nil
		case q.end > offset:
			candidates = candidates[:at]
		default:
			candidates = candidates[at+1:]
		}
		if probes > 0 {
			stride = min(2*stride+1, len(candidates))
		}
	}
	missing := fmt.Errorf("no index has offset %d of queue %s/%d", offset, life.topic, life.id)
	return place{}, cmp.Or(cmp.Or(lost...), missing)
}

// readAhead fetches the blocks after a block that was read to its end, while the cache has room.
func (s *Source) readAhead(life queueLife, read place) {
	type key struct{ after frame }
	s.fetches.once(key{read.frame()}, func(ctx context.Context) {
		for previous, n := read, 0; n < aheadBlocks; n++ {
			q := s.tables.TieredQueue(life.topic, life.id).From(previous.end())
			if q.Empty() {
				return
			}
			next, err := s.locate(ctx, life, q.First, &previous)
			if err != nil {
				return // The reader's own fetch reports the error.
			}
			if next.segment != previous.segment && previous.segment != read.segment {
				s.prefetchIndexes(s.tables.Tier().SegmentsFrom(next.segment + 1)) // The queue is sparse.
			}
			s.prefetchBlock(next)
			previous = next
		}
	})
}

func (s *Source) prefetchIndexes(segments []command.TieredSegment) {
	for _, segment := range segments[:min(len(segments), aheadBlocks)] {
		if f := indexFrame(segment); s.loader.cache.get(f) == nil {
			s.fetches.once(f, func(ctx context.Context) { _, _ = s.loader.index(ctx, segment) })
		}
	}
}

func (s *Source) prefetchBlock(p place) {
	l := s.loader
	if l.cache.get(p.frame()) != nil {
		return
	}
	s.fetches.once(p.frame(), func(ctx context.Context) {
		cost := l.ahead.cost(p)
		if l.ahead.TryAcquire(cost) {
			_, _ = l.block(ctx, p, aheadBlocks, func() { l.ahead.Release(cost) })
		}
	})
}
