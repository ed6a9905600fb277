package messaging

import (
	"container/heap"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"raftmq/commitlog/store"
	"raftmq/fsm/arrivals"
	"raftmq/fsm/raftnode"
)

const (
	// sweepInterval is the time between two checks of all queues with parked reads.
	sweepInterval = 5 * time.Second
	// sweepsKept is for how many sweeps a queue without parked reads is remembered.
	sweepsKept = 12
	// nextLeaderWait is how long reads stay parked at a former leader that does not know the next one yet.
	nextLeaderWait = time.Second
)

// parkedReads holds the reads that wait for a message, by queue, by consumer and by deadline. A read is either in these
// lists or owned by the goroutine that took it out. Waking only hands it to one goroutine, which serves the woken reads
// again, watches the deadlines and sweeps.
//
// A message may arrive between "nothing there" and "parked". So the queue is read again after parking: that finds the
// records that were published before, and later ones find the read in the list.
type parkedReads struct {
	s      *Service
	count  atomic.Int64
	wake   chan struct{}
	inbox  *arrivals.Inbox
	probes sync.Pool

	mu        sync.Mutex
	topics    map[string]map[int32]*parkedQueue
	consumers map[<-chan struct{}]*Read // the first read of each Query.Gone
	deadlines deadlineHeap
	woken     []*Read
	closed    bool
	releaseAt time.Time // when all are released after a loss of leadership, or zero
}

// parkedQueue has the parked reads of one queue.
type parkedQueue struct {
	topic string
	id    int32
	first *Read
	idle  int // sweeps without reads
}

// place is where a read is parked. parkedReads.mu guards it.
type place struct {
	queue     *parkedQueue
	heapIndex int
	links     [2]struct{ prev, next *Read }
}

// A parked read is in two linked lists.
const (
	ofQueue = iota
	ofConsumer
)

// link puts r before the first read of a list, and returns it as the new first one.
func (r *Read) link(list int, first *Read) *Read {
	r.place.links[list].prev, r.place.links[list].next = nil, first
	if first != nil {
		first.place.links[list].prev = r
	}
	return r
}

// unlink takes r out of a list, and returns the list's new first read.
func (r *Read) unlink(list int, first *Read) *Read {
	at := r.place.links[list]
	r.place.links[list].prev, r.place.links[list].next = nil, nil
	if at.next != nil {
		at.next.place.links[list].prev = at.prev
	}
	if at.prev == nil {
		return at.next
	}
	at.prev.place.links[list].next = at.next
	return first
}

// probe is the second read of a queue after parking.
type probe struct {
	topic   []byte
	request store.GetRequest
	result  store.GetResult
}

func (l *parkedReads) init(s *Service) {
	l.s, l.wake, l.inbox = s, make(chan struct{}, 1), arrivals.NewInbox()
	l.topics, l.consumers = map[string]map[int32]*parkedQueue{}, map[<-chan struct{}]*Read{}
	l.probes.New = func() any { return new(probe) }
}

// park puts r into the lists, or ends it if that is not possible.
func (l *parkedReads) park(r *Read) {
	if l.count.Load() >= int64(l.s.MaxParkedReads) {
		r.Done(&Error{Reason: ErrTooManyReads})
		return
	}
	if r.Park != nil {
		if err := r.Park(); err != nil {
			r.Done(&Error{Reason: ErrUserLimit, Cause: err})
			return
		}
	}
	r.Keep()
	p := l.probes.Get().(*probe)
	defer l.probes.Put(p)
	p.topic, p.request = append(p.topic[:0], r.Topic...), r.request
	p.request.Topic, p.request.MaxMsgs = p.topic, 1
	gone := r.Gone
	l.mu.Lock()
	q := l.insertLocked(r)
	if l.closed {
		l.removeLocked(r)
		l.mu.Unlock()
		l.release(r)
		return
	}
	l.mu.Unlock() // from here on, r may be another read
	if l.s.store.MaxOffset(q.topic, q.id) > p.request.Offset {
		_ = l.s.Queues.Get(&p.request, &p.result) // The outcome follows from the status.
		outcome, _ := outcomeOf(&p.result, p.request.Offset, false)
		p.result.Release()
		if outcome != NothingNew && outcome != behind {
			l.mu.Lock()
			l.wakeLocked(q, func(at *Read) bool { return at == r })
			l.mu.Unlock()
		}
	}
	select {
	case <-gone:
		l.s.DropReads(gone) // the front end may have called it before r was in the lists
	default:
	}
}

func (l *parkedReads) insertLocked(r *Read) *parkedQueue {
	q := l.topics[string(r.Topic)][r.QueueID]
	if q == nil {
		q = &parkedQueue{topic: string(r.Topic), id: r.QueueID}
		if l.topics[q.topic] == nil {
			l.topics[q.topic] = map[int32]*parkedQueue{}
		}
		l.topics[q.topic][q.id] = q
	}
	r.place.queue, q.idle = q, 0
	q.first = r.link(ofQueue, q.first)
	l.consumers[r.Gone] = r.link(ofConsumer, l.consumers[r.Gone])
	heap.Push(&l.deadlines, r)
	if r.place.heapIndex == 0 {
		signal(l.wake) // its deadline is the earliest
	}
	l.count.Add(1)
	return q
}

// removeLocked takes r out of the lists. The caller owns it then.
func (l *parkedReads) removeLocked(r *Read) {
	q := r.place.queue
	r.place.queue, q.first = nil, r.unlink(ofQueue, q.first)
	if first := r.unlink(ofConsumer, l.consumers[r.Gone]); first != nil {
		l.consumers[r.Gone] = first
	} else {
		delete(l.consumers, r.Gone)
	}
	heap.Remove(&l.deadlines, r.place.heapIndex)
	l.count.Add(-1)
	if r.Park != nil {
		r.Unpark()
	}
}

// wakeLocked wakes those reads of a queue for which due is true.
func (l *parkedReads) wakeLocked(q *parkedQueue, due func(*Read) bool) {
	for r, next := q.first, (*Read)(nil); r != nil; r = next {
		if next = r.place.links[ofQueue].next; due(r) {
			l.removeLocked(r)
			l.woken = append(l.woken, r)
			signal(l.wake)
		}
	}
}

// arrived is the store's listener, so its work does not depend on who waits.
func (l *parkedReads) arrived(topic []byte, queueID int32, next, tagsCode int64) {
	if l.count.Load() > 0 {
		l.inbox.Note(topic, queueID, next, tagsCode)
	}
}

// wakeForArrival wakes the reads that wait for new records and whose tag filter selects one of them.
func (l *parkedReads) wakeForArrival(topic string, a *arrivals.Arrival) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if q := l.topics[topic][a.QueueID]; q != nil {
		l.wakeLocked(q, func(r *Read) bool { return a.Selects(r.Filter.Tags) && a.Next > r.Offset })
	}
}

// run serves woken and expired reads until the Service is closed.
func (l *parkedReads) run() {
	sweep := time.NewTicker(sweepInterval)
	defer sweep.Stop()
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	var woken []*Read
	for {
		l.mu.Lock()
		woken, l.woken = l.woken, woken[:0]
		l.mu.Unlock()
		for _, r := range woken {
			l.s.readAgain(r)
		}
		clear(woken)
		timer.Reset(l.expire(time.Now()))
		select {
		case <-l.wake:
		case <-l.inbox.Ready():
			l.inbox.Drain(l.wakeForArrival)
		case <-timer.C:
		case <-sweep.C:
			l.sweep()
		case <-l.s.ctx.Done():
			return
		}
	}
}

// expire serves the reads whose time is over a last time, and returns how long it is until the next one is due.
func (l *parkedReads) expire(now time.Time) time.Duration {
	for {
		l.mu.Lock()
		release, expiry := time.Hour, time.Hour
		if !l.releaseAt.IsZero() {
			release = l.releaseAt.Sub(now)
		}
		if len(l.deadlines) > 0 {
			expiry = l.deadlines[0].Deadline.Sub(now)
		}
		switch {
		case release <= 0:
			l.releaseAt = time.Time{}
			l.mu.Unlock()
			l.s.ReleaseReads()
		case expiry <= 0:
			r := l.deadlines[0]
			l.removeLocked(r)
			l.mu.Unlock()
			l.s.readAgain(r)
		default:
			l.mu.Unlock()
			return min(release, expiry) - time.Since(now)
		}
	}
}

// sweep checks all queues again. Reads advance past messages that their filter excludes, and a missed wake-up does no
// lasting harm.
func (l *parkedReads) sweep() {
	var queues []*parkedQueue
	l.mu.Lock()
	for topic, ids := range l.topics {
		for id, q := range ids {
			if q.first != nil {
				queues = append(queues, q)
			} else if q.idle++; q.idle > sweepsKept {
				delete(ids, id)
			}
		}
		if len(ids) == 0 {
			delete(l.topics, topic)
		}
	}
	l.mu.Unlock()
	for _, q := range queues {
		next := l.s.store.MaxOffset(q.topic, q.id)
		l.mu.Lock()
		l.wakeLocked(q, func(r *Read) bool { return next > r.Offset })
		l.mu.Unlock()
	}
}

// leaderChanged releases the parked reads of a node that has lost leadership, because their clients learn of the next
// leader in no other way. It waits briefly until that leader is known.
func (l *parkedReads) leaderChanged(last, now raftnode.State) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case now.Role == raftnode.Leader:
		l.releaseAt = time.Time{}
	case now.LeaderID != "" && (last.Role == raftnode.Leader || !l.releaseAt.IsZero()):
		l.releaseAt = time.Now()
	case last.Role == raftnode.Leader:
		l.releaseAt = time.Now().Add(nextLeaderWait)
	}
	signal(l.wake)
}

// DropReads ends the parked reads whose Query.Gone is gone. Call it when that channel is closed.
func (s *Service) DropReads(gone <-chan struct{}) {
	l := &s.parked
	for {
		l.mu.Lock()
		r := l.consumers[gone]
		if r == nil {
			l.mu.Unlock()
			return
		}
		l.removeLocked(r)
		l.mu.Unlock()
		r.Outcome = Dropped
		r.Done(nil)
	}
}

// ReleaseReads ends all parked and paced reads, so that their clients read again. Call it before clients' connections
// are closed: a stock Go client whose pull loses its connection waits 30 s.
func (s *Service) ReleaseReads() {
	l := &s.parked
	l.mu.Lock()
	all := slices.Clone(l.deadlines)
	for _, r := range all {
		l.removeLocked(r)
	}
	l.mu.Unlock()
	l.release(all...)
	s.backlog.release()
}

// release ends reads that are not in the lists any more, with the bounds of their queues.
func (l *parkedReads) release(reads ...*Read) {
	for _, r := range reads {
		span := l.s.Span(string(r.Topic), r.QueueID)
		r.Outcome, r.Next, r.Result.MinOffset, r.Result.MaxOffset = Released, r.Offset, span.First, span.End
		r.Done(nil)
	}
}

// close releases all parked and woken reads, and every later one at once.
func (l *parkedReads) close() {
	l.mu.Lock()
	l.closed = true
	l.mu.Unlock()
	l.s.ReleaseReads() // after this, no read is left that could be woken
	l.mu.Lock()
	woken := l.woken
	l.woken = nil
	l.mu.Unlock()
	l.release(woken...)
}

// deadlineHeap orders parked reads by their deadlines. It implements heap.Interface.
type deadlineHeap []*Read

func (h deadlineHeap) Len() int           { return len(h) }
func (h deadlineHeap) Less(i, j int) bool { return h[i].Deadline.Before(h[j].Deadline) }
func (h deadlineHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].place.heapIndex, h[j].place.heapIndex = i, j
}

func (h *deadlineHeap) Push(x any) {
	r := x.(*Read)
	r.place.heapIndex = len(*h)
	*h = append(*h, r)
}

func (h *deadlineHeap) Pop() any {
	last := len(*h) - 1
	r := (*h)[last]
	(*h)[last], *h = nil, (*h)[:last]
	return r
}
