package lite

import (
	"math/bits"

	"raftmq/commitlog/liteindex"
)

// runLength is how many neighboring places share a word of bits.
const runLength = 64

// placeQueue is a queue of places in the index, without duplicates. Neighboring places form a run and have their turn
// together, so a queue with all places takes less than a byte for each place. While a place waits, no other place has
// more than two turns. The zero value is an empty queue.
type placeQueue struct {
	// head is the run whose turn has begun, and headBits has its remaining places. No place joins them.
	head     liteindex.Place
	headBits uint64
	// order has the first place of each waiting run, and waiting has the bits of these runs.
	order   []liteindex.Place
	waiting map[liteindex.Place]uint64
}

func runOf(p liteindex.Place) (run liteindex.Place, bit uint64) {
	return p - p%runLength, 1 << (p % runLength)
}

func (q *placeQueue) isEmpty() bool { return q.headBits == 0 && len(q.order) == 0 }

func (q *placeQueue) has(p liteindex.Place) bool {
	run, bit := runOf(p)
	return q.waiting[run]&bit != 0 || run == q.head && q.headBits&bit != 0
}

// add appends a place that the queue does not have.
func (q *placeQueue) add(p liteindex.Place) {
	if q.waiting == nil {
		q.waiting = map[liteindex.Place]uint64{}
	}
	run, bit := runOf(p)
	if q.waiting[run] == 0 {
		q.order = append(q.order, run)
	}
	q.waiting[run] |= bit
}

// first returns the place that take would remove.
func (q *placeQueue) first() (p liteindex.Place, ok bool) {
	if q.isEmpty() {
		return 0, false
	}
	if q.headBits == 0 {
		q.head, q.order = q.order[0], q.order[1:]
		q.headBits = q.waiting[q.head]
		delete(q.waiting, q.head)
	}
	return q.head + liteindex.Place(bits.TrailingZeros64(q.headBits)), true
}

func (q *placeQueue) take() (p liteindex.Place, ok bool) {
	p, ok = q.first()
	_, bit := runOf(p)
	q.headBits &^= bit
	return p, ok
}
