package tier

import (
	"fmt"
	"sort"
)

// The position map leads from the physical offset of a record to its block. A page is a zstd frame with two unsigned
// varints for each record, in the order of the log: the distance from the previous record, and the block's id.
const pageRecords = 8192

type page struct {
	firstPosition int64
	extent
}

// pageFor returns the page that would have a physical offset.
func (x *index) pageFor(position int64) (p page, f frame, found bool) {
	i := sort.Search(len(x.pages), func(i int) bool { return x.pages[i].firstPosition > position })
	if i == 0 {
		return p, f, false
	}
	p = x.pages[i-1]
	f = frame{IndexName(x.segment), p.extent}
	f.at += int64(x.segment.IndexLength)
	return p, f, true
}

// blockID returns the id of the block with the record that begins at a physical offset.
func (p page) blockID(plain []byte, position int64) (id int, found bool, err error) {
	r := &numbers{rest: plain}
	for at := p.firstPosition; len(r.rest) > 0 && at <= position; {
		at += r.next()
		id = r.upTo(maxPlain)
		if r.failed {
			return 0, false, fmt.Errorf("%w: a page of the position map is malformed", ErrDamaged)
		}
		if at == position {
			return id, true, nil
		}
	}
	return 0, false, nil
}

// placeByID returns the place of the block that a page names.
func (x *index) placeByID(id int) (place, error) {
	for _, q := range x.queues {
		for _, b := range q.blocks {
			if b.id == id {
				return x.place(q.queueName, b), nil
			}
		}
	}
	return place{}, fmt.Errorf("%w: the index lacks block %d of its position map", ErrDamaged, id)
}
