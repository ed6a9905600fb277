// Package inflight is the replicated state of POP: which messages were handed to consumers and are not acknowledged
// yet, and which groups pop. It is a part of the state machine (metadata.Part) with its commands and their formats.
// Package pop proposes the commands.
//
// Invariants: Deterministic-Apply (every time comes in a command). Each command checks the state that it was built on,
// so that it does not matter which leader proposes it, or how often.
package inflight

import (
	"cmp"
	"math"
	"slices"
	"sync"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
)

// Subscription names a consumer group in a topic.
type Subscription struct {
	Topic string `json:"topic"`
	Group string `json:"group"`
}

// Place names a queue of a subscription: one of its topic, or of its retry topic.
type Place struct {
	Retry   bool
	QueueID int32
	// Stream, unless it is 0, names a stream of a lite topic instead. It needs command.LevelLite.
	Stream int64
}

// Key names a queue as a group consumes it.
type Key struct {
	Subscription
	Place
}

// KeyOf returns the key of a queue whose topic may be a retry topic of the group.
func KeyOf(group, topic string, queueID int32) Key {
	origin, retry := record.PopOrigin(group, topic)
	return Key{Subscription{origin, group}, Place{Retry: retry, QueueID: queueID}}
}

// Stored is the topic under which the store has the queue.
func (k Key) Stored() string {
	if k.Retry {
		return record.PopRetryTopic(k.Group, k.Topic)
	}
	return k.Topic
}

// queue is the entries of a key. It exists while it has any.
type queue struct {
	entries []Entry // by offset
	next    int64   // the first offset that was never taken
	staying int     // entries with Stays

	// These are not replicated.
	due      int64 // no deadline that Due has not reported is earlier
	captured bool  // a capture shares entries
}

func (q *queue) find(offset int64) (int, bool) {
	return slices.BinarySearchFunc(q.entries, offset, func(e Entry, o int64) int { return cmp.Compare(e.Offset, o) })
}

// void is a message that has left its queue while a handle of it still looked valid.
type void struct {
	key           Key
	offset, until int64
}

// maxVoids bounds State.voids.
const maxVoids = 4096

// Mode says how the consumers of a subscription consume that ask the broker for their queues.
type Mode struct {
	Subscription
	Pop bool `json:"pop"`
	// Share is RocketMQ's popShareQueueNum.
	Share int32 `json:"share"`
}

// Kind implements command.Change.
func (Mode) Kind() command.Kind { return command.KindPopMode }

// Offsets is the table of consumer offsets.
type Offsets interface {
	ConsumerOffset(group, topic string, queueID int32) (int64, bool)
	SetOffset(command.ConsumerOffset)
	// Begins precedes a take's first offset in a queue.
	Begins(group, topic string, millis int64)
}

// State is the part. Any goroutine may read it.
type State struct {
	offsets Offsets // its lock is taken after mu
	streams Streams // likewise

	mu      sync.RWMutex
	queues  map[Key]*queue
	lists   streamLists
	entries int
	modes   map[Subscription]Mode
	// A handle whose message has no entry was acknowledged already, unless its deadline is at or before horizon, or its
	// message is in voids: then the message may have been delivered again.
	horizon int64
	voids   []void
}

// New returns an empty state.
func New(offsets Offsets, streams Streams) *State {
	return &State{offsets: offsets, streams: streams, queues: map[Key]*queue{}, modes: map[Subscription]Mode{}}
}

// NoOffset is the next offset of a group that has never consumed a queue, or that has no recent offset in a stream.
const NoOffset = -1

// Next returns the first offset of a queue that the group has never taken, and the number of entries below it.
func (s *State) Next(k Key) (next int64, entries int) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if q := s.queues[k]; q != nil {
		entries = len(q.entries)
	}
	return s.next(k), entries
}

// Deferred counts the entries of a queue that only wait for a time which their consumer has chosen.
func (s *State) Deferred(k Key) (n int) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if q := s.queues[k]; q != nil {
		for i := range q.entries {
			if q.entries[i].Deferred() {
				n++
			}
		}
	}
	return n
}

func (s *State) next(k Key) int64 {
	if q := s.queues[k]; q != nil {
		return q.next
	}
	if k.Stream != 0 {
		if next, ok := s.streams.StreamOffset(k.Subscription, k.Stream); ok {
			return next
		}
		return NoOffset
	}
	if next, ok := s.offsets.ConsumerOffset(k.Group, k.Stored(), k.QueueID); ok {
		return next
	}
	return NoOffset
}

// Entries is the number of entries of all queues.
func (s *State) Entries() int {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.entries
}

// Entry returns the entry of a message.
func (s *State) Entry(k Key, offset int64) (Entry, bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if q := s.queues[k]; q != nil {
		if i, ok := q.find(offset); ok {
			return q.entries[i], true
		}
	}
	return Entry{}, false
}

// Progress is how far a group has come in a queue in which it has unfinished messages.
type Progress struct {
	// Lowest is the offset of the first unfinished message, Next the first that was never taken.
	Lowest, Next int64
	// Unfinished counts the messages between them that are not acknowledged, InFlight those that are with a
	// consumer, and Returned those that have failed and wait for their retry.
	Unfinished, InFlight, Returned int64
}

// Progress describes a queue whose messages begin at first. It returns false if no message is unfinished.
func (s *State) Progress(k Key, first int64) (p Progress, ok bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	q := s.queues[k]
	if q == nil {
		return p, false
	}
	from, _ := q.find(first)
	p.Lowest, p.Next = q.next, q.next
	for i := from; i < len(q.entries); i++ {
		e := &q.entries[i]
		p.Lowest = min(p.Lowest, e.Offset)
		p.count(e)
	}
	return p, true
}

// Progress counts one entry.
func (e Entry) Progress() (p Progress) {
	p.count(&e)
	return p
}

func (p *Progress) count(e *Entry) {
	if e.Flags&acked != 0 {
		return
	}
	if p.Unfinished++; e.Flags&(returned|suspended) != 0 {
		p.Returned++
	} else if e.Deadline > 0 {
		p.InFlight++
	}
}

// Unfinished returns the offsets from first on of a queue's messages that were taken and are not acknowledged, and
// those of them that stay. Both ascend.
func (s *State) Unfinished(k Key, first int64) (all, staying []int64) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if q := s.queues[k]; q != nil {
		for _, e := range q.entries {
			if e.Offset < first || e.Flags&acked != 0 {
				continue
			}
			if all = append(all, e.Offset); e.Flags&Stays != 0 {
				staying = append(staying, e.Offset)
			}
		}
	}
	return all, staying
}

// Mode returns the mode that was set for a subscription.
func (s *State) Mode(sub Subscription) (Mode, bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	m, ok := s.modes[sub]
	return m, ok
}

// Modes lists the modes that were set, by topic and group.
func (s *State) Modes() []Mode {
	s.mu.RLock()
	defer s.mu.RUnlock()
	list := make([]Mode, 0, len(s.modes))
	for _, m := range s.modes {
		list = append(list, m)
	}
	slices.SortFunc(list, func(a, b Mode) int { return a.compare(b.Subscription) })
	return list
}

func (s Subscription) compare(o Subscription) int {
	return cmp.Or(cmp.Compare(s.Topic, o.Topic), cmp.Compare(s.Group, o.Group))
}

// Want says which staying entries a receive can use.
type Want struct {
	// First is where the queue begins, and Now is in Unix milliseconds.
	First, Now int64
	// Attempt, unless it is 0, asks instead for the entries which that attempt holds.
	Attempt uint64
	Limit   int
	// Heads asks for only one entry of each chain.
	Heads bool
}

// Ready returns the staying entries that a receive may take, in order, and the chains of which it may take nothing
// more. gone counts the unacknowledged staying entries whose messages were deleted; the next Take drops them.
func (s *State) Ready(k Key, w Want) (ready []Entry, blocked map[uint64]bool, gone int) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	q := s.queues[k]
	if q == nil || q.staying == 0 {
		return nil, nil, 0
	}
	from, _ := q.find(w.First)
	for _, e := range q.entries[:from] {
		if e.Flags&(Stays|acked) == Stays {
			gone++
		}
	}
	entries := q.entries[from:]
	blocked = blockedChains(entries, w.Now, w.Attempt)
	for i := 0; i < len(entries) && len(ready) < w.Limit; i++ {
		switch e := &entries[i]; {
		case e.Flags&Stays == 0:
		case e.alone():
			if !e.blocks(w.Now, w.Attempt) && (w.Attempt == 0 || e.Held(w.Now)) {
				ready = append(ready, *e)
			}
		case blocked[e.Chain]:
		case w.Attempt == 0 || e.Attempt == w.Attempt && e.Held(w.Now):
			if ready = append(ready, *e); w.Heads {
				blocked[e.Chain] = true
			}
		default:
			blocked[e.Chain] = true // what follows must not overtake it
		}
	}
	return ready, blocked, gone
}

// blockedChains returns the shared chains that have an entry which blocks.
func blockedChains(entries []Entry, now int64, attempt uint64) map[uint64]bool {
	blocked := map[uint64]bool{}
	for i := range entries {
		if e := &entries[i]; !e.alone() && e.blocks(now, attempt) {
			blocked[e.Chain] = true
		}
	}
	return blocked
}

// Overdue is a queue in which a deadline has passed.
type Overdue struct {
	Key
	// Leaving are the first entries that must be moved to the retry topic or the dead letters.
	Leaving []Entry
}

// Due returns the queues in which a deadline has passed since the last call, or which still have entries that must
// leave, with at most limit of those each.
func (s *State) Due(now int64, limit int) (all []Overdue) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for k, q := range s.queues {
		if q.due > now {
			continue
		}
		o, visible := Overdue{Key: k}, false
		since := q.due
		q.due = math.MaxInt64
		for i := range q.entries {
			e := &q.entries[i]
			switch {
			case e.Held(now):
				q.due = min(q.due, e.Deadline)
			case !e.leaves():
				visible = visible || e.Deadline >= since
			case len(o.Leaving) < limit:
				o.Leaving, q.due = append(o.Leaving, *e), min(q.due, e.Deadline)
			}
		}
		if visible || len(o.Leaving) > 0 {
			all = append(all, o)
		}
	}
	return all
}
