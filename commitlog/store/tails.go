package store

import (
	"sync"
	"sync/atomic"
)

type queueKey struct {
	topic string
	id    int32
}

// tail is the state of a queue after Apply, before dispatch has built its units. With it the max offset
// that readers see includes every acknowledged message: a message is counted here when it is published,
// and acknowledged after that.
type tail struct {
	// first is where the queue begins when it has no units at all: its first append, or the
	// next offset of a queue whose messages are all gone.
	first     atomic.Int64
	published atomic.Int64 // next queue offset as of the last Publish
	// shownAt is where dispatch must be before readers see the queue's units. Until then these may be of a freed topic.
	shownAt atomic.Int64
	// The FSM goroutine's own.
	appended int64
	listed   bool
}

// tails is one tail a queue. The FSM goroutine writes, and reads the map unlocked.
type tails struct {
	mu      sync.RWMutex
	byQueue map[queueKey]*tail
	changed []*tail // appended since the last publish
	// complete is set when every record of the log has been applied. Then a queue without a tail was freed.
	complete atomic.Bool
}

func newTails() *tails { return &tails{byQueue: map[queueKey]*tail{}} }

// find is for readers.
func (t *tails) find(topic []byte, id int32) *tail {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.byQueue[queueKey{string(topic), id}]
}

// findOf is find for a string.
func (t *tails) findOf(topic string, id int32) *tail {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.byQueue[queueKey{topic, id}]
}

// append notes n records. Of what a replay brings again the units are there, or gone for good.
func (t *tails) append(topic []byte, id int32, at Appended, n int, replayed bool) {
	first := at.QueueOffset
	x := t.byQueue[queueKey{string(topic), id}]
	if x == nil {
		x = &tail{}
		x.first.Store(first)
		if first == 0 {
			x.shownAt.Store(at.PhyOffset + 1)
		}
		t.mu.Lock()
		t.byQueue[queueKey{string(topic), id}] = x
		t.mu.Unlock()
	}
	x.appended = first + int64(n)
	if replayed && x.appended > x.first.Load() {
		x.first.Store(x.appended)
	}
	if !x.listed {
		x.listed = true
		t.changed = append(t.changed, x)
	}
}

func (t *tails) publish() {
	for i, x := range t.changed {
		x.listed = false
		// During replay appended may be below what is there.
		if x.appended > x.published.Load() {
			x.published.Store(x.appended)
		}
		t.changed[i] = nil
	}
	t.changed = t.changed[:0]
}

// drop forgets a queue.
func (t *tails) drop(topic string, id int32) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.byQueue, queueKey{topic, id})
}

// restore takes a snapshot's next offsets, which are lower or absent for queues that were freed meanwhile. complete
// says that the log ends with the snapshot.
func (t *tails) restore(offsets []QueueOffset, complete bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	before := t.byQueue
	t.byQueue, t.changed = make(map[queueKey]*tail, len(offsets)), nil
	t.complete.Store(complete)
	for _, q := range offsets {
		k := queueKey{q.Topic, q.QueueID}
		x := &tail{}
		x.first.Store(q.Next)
		x.published.Store(q.Next)
		if old := before[k]; old != nil {
			x.first.Store(min(old.first.Load(), q.Next))
			x.shownAt.Store(old.shownAt.Load())
		}
		t.byQueue[k] = x
	}
}

// clear forgets everything: the log was replaced.
func (t *tails) clear() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.byQueue = map[queueKey]*tail{}
	t.changed = t.changed[:0]
}
