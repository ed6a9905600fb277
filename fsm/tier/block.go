package tier

import (
	"fmt"
	"sort"
	"unsafe"

	"raftmq/commitlog/record"
)

// block is the records of a block in memory. They never change, so readers share them without counting.
type block struct {
	place
	records []record.View
}

// decodeBlock checks that the bytes are exactly the records that the index describes.
func decodeBlock(p place, plain []byte) (*block, error) {
	b := &block{place: p, records: make([]record.View, 0, min(int(p.count), len(plain)/record.MinSize))}
	for len(plain) > 0 {
		size, err := record.Check(plain, false)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", ErrDamaged, err)
		}
		v, offset := record.View(plain[:size:size]), p.first+int64(len(b.records))
		if string(v.Topic()) != p.queue.topic || v.QueueID() != p.queue.id || v.QueueOffset() != offset {
			return nil, fmt.Errorf("%w: it lacks offset %d of %s/%d", ErrDamaged, offset, p.queue.topic, p.queue.id)
		}
		b.records = append(b.records, v)
		plain = plain[size:]
	}
	if p.count == 0 || int64(len(b.records)) != p.count {
		return nil, fmt.Errorf("%w: a block has %d records instead of %d", ErrDamaged, len(b.records), p.count)
	}
	return b, nil
}

// memory is about how many bytes the block takes in the cache.
func (b blockRef) memory() int64 { return b.plainBytes + b.count*int64(unsafe.Sizeof(record.View{})) }

// search returns the offset of the first record that has reached a goal, or the block's end.
func (b *block) search(g goal) int64 {
	return b.first + int64(sort.Search(len(b.records), func(i int) bool {
		return g.reachedBy(b.records[i].StoreTimestamp(), b.records[i].PhyOffset())
	}))
}

// recordAt returns the record that begins at a physical offset, or nil.
func (b *block) recordAt(position int64) record.View {
	if position > b.lastPosition || position < b.records[0].PhyOffset() {
		return nil
	}
	i := b.search(atPosition(position)) - b.first
	if i == b.count || b.records[i].PhyOffset() != position {
		return nil
	}
	return b.records[i]
}
