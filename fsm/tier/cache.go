package tier

import (
	"container/list"
	"math"
	"slices"
	"sync"
	"time"
)

const (
	// pinTime is how long a fetched block stays in the cache at least, unless it is read earlier.
	pinTime = 5 * time.Second
	// entryOverhead is about what the cache itself needs for an entry.
	entryOverhead = 512
)

// cache holds indexes, pages, blocks and the results of searches, and evicts what was used least recently. It finds a
// block without the block's index, which may have been evicted. It is safe for concurrent use.
type cache struct {
	capacity int64

	mu        sync.Mutex
	bytes     int64
	floor     int64 // of the last call of dropBelow
	entries   map[any]*entry
	recency   list.List // of the entries that are not pinned, the oldest first
	byQueue   map[queueName][]*entry
	bySegment map[int64]map[*entry]bool
}

type entry struct {
	key, value any
	bytes      int64
	segment    int64
	// An entry has an element in cache.recency, or else it is pinned and has the function that ends the pin.
	element *list.Element
	unpin   func()
}

func newCache(capacity int64) *cache {
	return &cache{
		capacity:  capacity,
		entries:   map[any]*entry{},
		byQueue:   map[queueName][]*entry{},
		bySegment: map[int64]map[*entry]bool{},
	}
}

// get returns a value or nil. It does not end a pin.
func (c *cache) get(key any) any {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.entries[key]
	if e == nil {
		return nil
	}
	if e.element != nil {
		c.recency.MoveToBack(e.element)
	}
	return e.value
}

// put adds a value. If unpinned is not nil, the value is pinned, and unpinned is called once when that ends.
func (c *cache) put(key, value any, bytes int64, unpinned func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if old := c.entries[key]; old != nil {
		c.useLocked(old)
		c.removeLocked(old)
	}
	e := &entry{key: key, value: value, bytes: bytes + entryOverhead, segment: segmentOfKey(key)}
	for c.bytes+e.bytes > c.capacity && c.recency.Len() > 0 {
		c.removeLocked(c.recency.Front().Value.(*entry))
	}
	c.entries[key] = e
	c.bytes += e.bytes
	if b, isBlock := value.(*block); isBlock {
		c.byQueue[b.queue] = append(c.byQueue[b.queue], e)
		if c.bySegment[b.segment] == nil {
			c.bySegment[b.segment] = map[*entry]bool{}
		}
		c.bySegment[b.segment][e] = true
	}
	if unpinned == nil {
		e.element = c.recency.PushBack(e)
		return
	}
	timer := time.AfterFunc(pinTime, func() { c.endPin(e) })
	e.unpin = func() {
		timer.Stop()
		unpinned()
	}
}

// segmentOfKey returns where the segment of a frame begins. The result of a search belongs to no segment.
func segmentOfKey(key any) int64 {
	f, _ := key.(frame)
	if o, _, ok := parseName(f.object); ok {
		return o.segment
	}
	return math.MaxInt64
}

// dropBelow evicts the frames of the segments below a physical offset, except for pinned blocks.
func (c *cache) dropBelow(floor int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if floor == c.floor {
		return
	}
	c.floor = floor
	for _, e := range c.entries {
		if e.segment < floor && e.element != nil {
			c.removeLocked(e)
		}
	}
}

func (c *cache) endPin(e *entry) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e.element == nil {
		c.useLocked(e)
	}
}

// useLocked makes an entry the most recent, and ends its pin.
func (c *cache) useLocked(e *entry) {
	if e.element != nil {
		c.recency.MoveToBack(e.element)
		return
	}
	e.element = c.recency.PushBack(e)
	e.unpin()
}

func (c *cache) removeLocked(e *entry) {
	c.recency.Remove(e.element)
	delete(c.entries, e.key)
	c.bytes -= e.bytes
	b, isBlock := e.value.(*block)
	if !isBlock {
		return
	}
	c.byQueue[b.queue] = slices.DeleteFunc(c.byQueue[b.queue], func(other *entry) bool { return other == e })
	if len(c.byQueue[b.queue]) == 0 {
		delete(c.byQueue, b.queue)
	}
	delete(c.bySegment[b.segment], e)
	if len(c.bySegment[b.segment]) == 0 {
		delete(c.bySegment, b.segment)
	}
}

// blockWith returns the block with an offset of a queue, or nil. That counts as a read of the block.
func (c *cache) blockWith(q queueLife, offset int64) *block {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, e := range slices.Backward(c.byQueue[q.queueName]) {
		if b := e.value.(*block); b.first <= offset && offset < b.end() && b.segment >= q.since {
			c.useLocked(e)
			return b
		}
	}
	return nil
}

// blockAt is blockWith for the record at a physical offset of a segment.
func (c *cache) blockAt(segment, position int64) *block {
	c.mu.Lock()
	defer c.mu.Unlock()
	for e := range c.bySegment[segment] {
		if b := e.value.(*block); b.recordAt(position) != nil {
			c.useLocked(e)
			return b
		}
	}
	return nil
}

func (c *cache) size() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.bytes
}
