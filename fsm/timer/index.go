package timer

import (
	"container/heap"
	"context"
	"math"
	"slices"

	"raftmq/commitlog/record"
	"raftmq/fsm/metadata"
)

// The index divides the timer queue into chunks, and keeps the earliest unfinished records of each in memory. When
// these are used up, it reads the chunk's consume queue units again.
const (
	chunkBits = 14
	chunkSize = 1 << chunkBits
	headSize  = 256
)

// entry is a record of the timer queue.
type entry struct {
	record.Timer
	offset int64
}

// key is an entry within its chunk: time, position and the recall bit. Keys sort in the order of delivery.
type key uint64

const noLimit = key(math.MaxUint64)

func keyOf(e entry) key {
	k := key(e.Millis)<<(chunkBits+1) | key(e.offset%chunkSize)<<1
	if e.Recall {
		k |= 1
	}
	return k
}

func (k key) millis() int64 { return int64(k >> (chunkBits + 1)) }

// chunk describes the records from offset first up to end, which lie between two multiples of chunkSize.
type chunk struct {
	first, end int64
	// head has, in order, all records below limit that are not taken yet. The others have keys from limit on.
	head  []key
	limit key
	// messages counts the messages that are not taken yet, and expiry is the latest one of any unfinished record.
	messages int
	expiry   int64
	// stale says that the chunk must be read again before it is used.
	stale bool
}

func (c *chunk) entry(k key) entry {
	return entry{record.Timer{Millis: k.millis(), Recall: k&1 != 0}, c.first&^(chunkSize-1) + int64(k>>1%chunkSize)}
}

// drop removes the first record of the head.
func (c *chunk) drop() {
	c.messages -= int(1 - c.head[0]&1)
	c.head = c.head[1:]
}

// index finds the unfinished records in the order of their times. It is not safe for concurrent use.
type index struct {
	queue  queue
	chunks []*chunk // by offset, without those that are finished
	end    int64    // of the records that it covers
	keys   []key    // scratch
}

// update makes the index cover the queue up to end, and removes what progress says is finished.
func (x *index) update(ctx context.Context, progress *metadata.TimerProgress, end int64) error {
	x.chunks = slices.DeleteFunc(x.chunks, func(c *chunk) bool {
		return !c.stale && progress.Finished(c.end-1, c.expiry) || c.end <= progress.Floor
	})
	for _, c := range x.chunks {
		if err := x.tidy(c, progress); err != nil {
			return err
		}
	}
	for x.end = max(x.end, progress.Floor); x.end < end; {
		if err := ctx.Err(); err != nil {
			return err
		}
		c := &chunk{first: x.end, end: x.end, limit: noLimit}
		grows := len(x.chunks) > 0 && x.chunks[len(x.chunks)-1].end == x.end && x.end%chunkSize != 0
		if grows {
			c = x.chunks[len(x.chunks)-1]
		}
		to := min(end, x.end&^(chunkSize-1)+chunkSize)
		if err := x.scan(c, x.end, to, 0, progress); err != nil {
			c.stale = true
			return err
		}
		if !grows && c.expiry > 0 {
			x.chunks = append(x.chunks, c)
		}
		c.end, x.end = to, to
	}
	return nil
}

// tidy removes the finished records at the front of a chunk's head, and reads the chunk again if it must.
func (x *index) tidy(c *chunk, progress *metadata.TimerProgress) error {
	if c.first < progress.Floor {
		c.first, c.stale = progress.Floor, true
	}
	for !c.stale && len(c.head) > 0 {
		if e := c.entry(c.head[0]); !progress.Finished(e.offset, e.Expiry()) {
			break
		}
		c.drop()
	}
	if c.stale {
		return x.refill(c, 0, progress)
	}
	if len(c.head) == 0 && c.limit != noLimit {
		return x.refill(c, c.limit, progress)
	}
	return nil
}

// refill reads a chunk again. It leaves out the records below the key from, which are taken.
func (x *index) refill(c *chunk, from key, progress *metadata.TimerProgress) error {
	c.head, c.limit, c.messages, c.expiry = nil, noLimit, 0, 0
	err := x.scan(c, c.first, c.end, from, progress)
	c.stale = err != nil
	return err
}

// scan adds the unfinished records from offset first up to end to a chunk, apart from those below the key from.
func (x *index) scan(c *chunk, first, end int64, from key, progress *metadata.TimerProgress) error {
	keys, changed := append(x.keys[:0], c.head...), false
	cut := func() {
		slices.Sort(keys)
		if len(keys) > headSize {
			keys, c.limit = keys[:headSize], keys[headSize]
		}
	}
	err := x.queue.each(first, end, func(e entry) {
		if progress.Finished(e.offset, e.Expiry()) {
			return
		}
		c.expiry = max(c.expiry, e.Expiry())
		k := keyOf(e)
		if k < from {
			return
		}
		c.messages += int(1 - k&1)
		if k < c.limit {
			if keys, changed = append(keys, k), true; len(keys) == 2*headSize {
				cut()
			}
		}
	})
	if changed {
		cut()
		c.head = append(c.head[:0], keys...)
	}
	x.keys = keys
	return err
}

// earliest is the time of the first record that is not taken, or math.MaxInt64.
func (x *index) earliest() int64 {
	first := int64(math.MaxInt64)
	for _, c := range x.chunks {
		if len(c.head) > 0 {
			first = min(first, c.head[0].millis())
		}
	}
	return first
}

// earliestMessage is when the first message that leads a chunk is due, or 0.
func (x *index) earliestMessage() (first int64) {
	for _, c := range x.chunks {
		if len(c.head) > 0 && c.head[0]&1 == 0 && (first == 0 || c.head[0].millis() < first) {
			first = c.head[0].millis()
		}
	}
	return first
}

func (x *index) pending() (n int64) {
	for _, c := range x.chunks {
		n += int64(c.messages)
	}
	return n
}

// order takes records out of the index, by time and then by offset.
type order struct {
	index    *index
	progress *metadata.TimerProgress
	until    int64
	due      dueChunks
	taken    map[*chunk]struct{}
}

// upTo returns the records up to a time. The index was updated with the same progress.
func (x *index) upTo(millis int64, progress *metadata.TimerProgress) *order {
	o := &order{index: x, progress: progress, until: millis, taken: map[*chunk]struct{}{}}
	for _, c := range x.chunks {
		if len(c.head) > 0 && c.head[0].millis() <= millis {
			o.due = append(o.due, c)
		}
	}
	heap.Init(&o.due)
	return o
}

// peek returns the first record.
func (o *order) peek() (e entry, ok bool) {
	if len(o.due) == 0 {
		return e, false
	}
	return o.due[0].entry(o.due[0].head[0]), true
}

// next takes the first record.
func (o *order) next() error {
	c := o.due[0]
	o.taken[c] = struct{}{}
	c.drop()
	if err := o.index.tidy(c, o.progress); err != nil {
		return err
	}
	if len(c.head) > 0 && c.head[0].millis() <= o.until {
		heap.Fix(&o.due, 0)
	} else {
		heap.Pop(&o.due)
	}
	return nil
}

// putBack returns what was taken to the index, after a command that failed or whose outcome is unknown.
func (o *order) putBack() {
	for c := range o.taken {
		c.stale = true
	}
}

// dueChunks is a heap of chunks, by their first records.
type dueChunks []*chunk

func (h dueChunks) Len() int      { return len(h) }
func (h dueChunks) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h *dueChunks) Push(c any)   { *h = append(*h, c.(*chunk)) }

func (h dueChunks) Less(i, j int) bool {
	a, b := h[i].head[0].millis(), h[j].head[0].millis()
	return a < b || a == b && h[i].first < h[j].first
}

func (h *dueChunks) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}
