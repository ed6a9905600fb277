package tier

import (
	"context"
	"fmt"

	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/queues"
)

// recordKey is the key of a lookup by physical offset. In the cache, it says that no needed record begins there.
type recordKey int64

// RecordAt is that of the store, for the whole history. A block in the cache serves it without the bucket.
func (s *Source) RecordAt(phyOffset int64) (rec []byte, release func(), err error) {
	rec, release, err = s.Store.RecordAt(phyOffset)
	if err == nil {
		return rec, release, nil
	}
	segment, tiered := s.segmentWith(phyOffset)
	if !tiered {
		return nil, nil, err
	}
	b := s.loader.cache.blockAt(segment.From, phyOffset)
	if b == nil && s.loader.cache.get(recordKey(phyOffset)) == nil {
		s.fetches.start(recordKey(phyOffset), func(ctx context.Context) error {
			return s.fetchRecord(ctx, phyOffset)
		}, nil)
		return nil, nil, queues.ErrFetching
	}
	if b == nil || !s.isNeeded(b.place) {
		return nil, nil, fmt.Errorf("%w: the bucket has no message at physical offset %d", store.ErrNotFound, phyOffset)
	}
	return b.recordAt(phyOffset), func() {}, nil
}

func (s *Source) segmentWith(phyOffset int64) (command.TieredSegment, bool) {
	segments := s.tables.Tier().SegmentsFrom(phyOffset - s.SegmentSize() + 1)
	if len(segments) == 0 || segments[0].From > phyOffset {
		return command.TieredSegment{}, false
	}
	return segments[0], true
}

func (s *Source) isNeeded(p place) bool { return needs(s.tables, p.segment, p.queue, p.blockRef) }

// fetchRecord puts the block with a record into the cache, or the fact that there is no such record.
func (s *Source) fetchRecord(ctx context.Context, phyOffset int64) error {
	p, found, err := s.locateRecord(ctx, phyOffset)
	if err != nil {
		return err
	}
	if found && s.isNeeded(p) {
		return s.loader.pin(ctx, p, 0)
	}
	s.loader.cache.put(recordKey(phyOffset), true, 0, nil)
	return nil
}

func (s *Source) locateRecord(ctx context.Context, phyOffset int64) (p place, found bool, err error) {
	segment, tiered := s.segmentWith(phyOffset)
	if !tiered {
		return p, false, nil
	}
	x, err := s.loader.index(ctx, segment)
	if err != nil {
		return p, false, err
	}
	page, f, found := x.pageFor(phyOffset)
	if !found {
		return p, false, nil
	}
	plain, err := s.loader.page(ctx, f)
	if err != nil {
		return p, false, err
	}
	id, found, err := page.blockID(plain, phyOffset)
	if !found {
		return p, false, err
	}
	p, err = x.placeByID(id)
	return p, err == nil, err
}
