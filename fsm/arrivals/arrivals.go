// Package arrivals has what listeners of the store make of arriving messages. An Inbox keeps them for those who wake
// waiting consumers.
//
// Times tells how old the messages of a queue are without trusting wall clocks. It records when this node first had
// them, by its own monotonic clock: a message is at least that old, whatever store time the leader's clock gave it.
//
// A store time can be wrong in both directions. A leader's clock may be behind, and no other node may have noticed
// yet. After a leader whose clock is ahead, all messages get its last store time until the other clocks have reached
// it, since store times never go back along the log. So the store time counts only for messages that this node got
// late: before its start, or while it caught up.
package arrivals

import (
	"sort"
	"sync"
	"time"
)

// Times are the arrivals in one queue. All methods may be called at once.
type Times struct {
	span, step time.Duration
	began      time.Time
	tieredEnd  func() int64

	mu    sync.Mutex
	marks []mark // guarded by mu: ascending
}

// mark records that the messages below an offset were on this node at a time.
type mark struct {
	below     int64
	begin, at time.Time
	prompt    bool // they came as soon as they were stored
}

// marksKept is about how many marks a span is divided into. A message seems younger by up to one such part.
const marksKept = 8192

// New returns times that distinguish the ages of messages up to span, which is as much as the caller needs. tieredEnd
// returns the offset behind the queue's tiered messages. A snapshot brings these messages without any arrival.
func New(span time.Duration, now time.Time, tieredEnd func() int64) *Times {
	return &Times{span: span, step: max(span/marksKept, 10*time.Millisecond), began: now, tieredEnd: tieredEnd}
}

// Note records that the messages below an offset are on this node now. prompt says that the node is in step with its
// leader, so that the new ones were stored a moment ago.
func (t *Times) Note(below int64, now time.Time, prompt bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.noteLocked(t.tieredEnd(), now, false)
	t.noteLocked(below, now, prompt)
}

func (t *Times) noteLocked(below int64, now time.Time, prompt bool) {
	if n := len(t.marks); n > 0 {
		last := &t.marks[n-1]
		if below <= last.below {
			return
		}
		if now.Sub(last.begin) < t.step && last.prompt == prompt {
			last.below, last.at = below, now
			return
		}
	}
	for len(t.marks) > 1 && now.Sub(t.marks[1].at) > t.span {
		t.marks = t.marks[1:] // the next one says enough about its messages too
	}
	t.marks = append(t.marks, mark{below: below, begin: now, at: now, prompt: prompt})
}

// Age is how old a message is at least. stored is its store time, which may be behind this node's clock by clockError.
// A message that was not recorded yet has the age 0.
func (t *Times) Age(offset int64, stored time.Time, clockError time.Duration, now time.Time) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.noteLocked(t.tieredEnd(), now, false)
	i := sort.Search(len(t.marks), func(i int) bool { return offset < t.marks[i].below })
	if i == len(t.marks) {
		return 0
	}
	here := now.Sub(t.marks[i].at)
	if t.marks[i].prompt && here <= t.span {
		return here
	}
	// A step of this node's clock since its start makes no message older.
	unstepped := t.began.Sub(stored) + now.Sub(t.began)
	return max(here, min(now.Sub(stored), unstepped)-clockError)
}
