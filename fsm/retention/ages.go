package retention

import (
	"math"
	"sync"
	"time"

	"raftmq/commitlog/store"
	"raftmq/fsm/age"
	"raftmq/fsm/metadata"
)

// Log is what Ages needs of the store.
type Log interface {
	LogRange() (min, max int64)
	NextMessage(phyOffset int64) (next store.Stamp, found bool, err error)
	StoreTimeUpTo(phyOffset int64) (millis int64, err error)
}

// Ages decides which messages have reached an age, without trusting one wall clock. Every node notes by its monotonic
// clock when its log grows, which gives three cases:
//
//   - A message that has been on this node for that long has the age, whatever its store time says.
//   - A message that came later, while the node was in step with its leader, does not have the age.
//   - For other messages, which came before the node's start or while it caught up, the store time decides. The present
//     time is then reduced by the difference to other nodes' clocks, and by forward steps of this node's clock.
//
// Its methods may be called from any goroutine.
type Ages struct {
	Log Log
	// Tier returns the history before the log. It may be nil.
	Tier func() *metadata.Tier
	// Now is this node's wall clock.
	Now func() time.Time
	// InStep reports whether this node gets messages as soon as they are stored.
	InStep func() bool
	// ClockError is how far the clocks of other nodes may differ from Now.
	ClockError func() time.Duration

	mu          sync.Mutex // guards what follows
	began       time.Time  // the first look, by the monotonic clock
	beganByWall time.Time
	arrivals    age.Timeline // by physical offset
}

// Look notes how far the log has grown. It is called about once a second, on every node.
func (a *Ages) Look() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.lookLocked()
}

func (a *Ages) lookLocked() {
	low, end := a.Log.LogRange()
	if a.Tier != nil {
		low = a.Tier().Begin(low)
	}
	if a.began.IsZero() {
		a.began, a.beganByWall = time.Now(), a.Now()
	}
	a.arrivals.Look(low, end, a.InStep())
}

// horizon divides the messages that have reached an age from the younger messages.
type horizon struct {
	// millis is the latest store time at which all messages have the age.
	millis int64
	// below is a physical offset below which messages have the age although their store times are later. It is 0
	// unless a clock is or was wrong.
	below int64
}

func (h horizon) covers(s store.Stamp) bool { return s.Millis <= h.millis || s.PhyOffset < h.below }

// horizon returns which messages have reached an age. It says nothing about messages that are stored after the call.
func (a *Ages) horizon(age time.Duration) horizon {
	oldBelow, youngFrom, unstepped := a.bounds(age)
	byWall := a.Now().Add(-age).UnixMilli()
	cautious := a.cautious(unstepped, age)
	newestOld, err := a.Log.StoreTimeUpTo(oldBelow)
	proven := min(newestOld, a.timeBefore(oldBelow))
	h := horizon{millis: min(byWall, a.timeBefore(youngFrom), max(cautious, proven))}
	if err != nil || newestOld > h.millis {
		h.below = oldBelow
	}
	return h
}

// cautious returns the latest store time that has an age by every clock that this node knows.
func (a *Ages) cautious(unstepped time.Time, age time.Duration) int64 {
	return min(a.Now().UnixMilli(), unstepped.UnixMilli()) - age.Milliseconds() - a.ClockError().Milliseconds()
}

// bounds returns what the monotonic clock says: below which physical offset all messages have an age, from which
// offset on no message has it, and what the wall clock would show if it had never been set.
func (a *Ages) bounds(age time.Duration) (oldBelow, youngFrom int64, unstepped time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.lookLocked()
	oldBelow, youngFrom = a.arrivals.Bounds(age)
	return oldBelow, youngFrom, a.beganByWall.Add(time.Since(a.began))
}

// timeBefore returns a store time that is earlier than that of all messages from a physical offset on.
func (a *Ages) timeBefore(phyOffset int64) int64 {
	next, found, err := a.Log.NextMessage(phyOffset)
	switch {
	case err != nil:
		return 0
	case !found:
		return math.MaxInt64
	}
	return next.Millis - 1
}
