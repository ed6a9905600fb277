package backup

import (
	"math"
	"time"

	"raftmq/fsm/age"
)

// longestPause is more than the time between two of the leader's restore points after thinning.
const longestPause = 3 * thinnedTo

// ages decides which restore points have reached an age, by the three cases of an age.Timeline of Raft indexes. Where
// the monotonic clock does not know, the age is the sum of the pauses between the later restore points. A command has
// only that case.
type ages struct {
	interval   time.Duration // of the leader; 0 for a command
	generation string        // whose Raft indexes the timeline has
	written    age.Timeline
}

// look notes that the leader has written the restore points up to a Raft index.
func (a *ages) look(generation string, raftIndex uint64) {
	if generation != a.generation {
		a.generation, a.written = generation, age.Timeline{}
	}
	a.written.Look(0, int64(raftIndex)+1, true)
}

// lookAgain notes that the next restore point does not exist yet.
func (a *ages) lookAgain() { a.written.Look(0, 0, true) }

// pause returns how much time counts between the timestamps of two consecutive restore points. The leader writes
// regularly, so a long pause is an outage or a step of a clock. Neither expires the restore points from before.
func (a *ages) pause(from, to time.Time, keep time.Duration) time.Duration {
	pause := to.Sub(from)
	if a.interval > 0 && pause.Abs() > 2*a.interval+min(keep, longestPause) {
		return 0
	}
	return pause
}

// byTimestamps returns the ages of a series of restore points. No restore point is older than an earlier restore point,
// unless the timestamp of the earlier restore point is in the future.
func (a *ages) byTimestamps(points []Point, now time.Time, keep time.Duration) []time.Duration {
	list := make([]time.Duration, len(points))
	var sum time.Duration
	for i := len(points) - 1; i >= 0; i-- {
		sum += a.pause(points[i].Time, now, keep)
		list[i], now = sum, points[i].Time
	}
	most := time.Duration(math.MaxInt64)
	for i := range list {
		if list[i] >= 0 {
			most = min(most, list[i])
			list[i] = most
		}
	}
	return list
}

// reached reports for each restore point of a series whether it has an age.
func (t *Transfer) reached(points []Point, age, keep time.Duration) []bool {
	oldBelow, youngFrom := t.ages.written.Bounds(age)
	reached := make([]bool, len(points))
	for i, stamped := range t.ages.byTimestamps(points, t.m.Time, keep) {
		p, position := points[i], int64(0) // Former generations come before all Raft indexes.
		if p.BrokerGroupID == t.generation {
			position = int64(p.RaftIndex)
		} else if t.m.Time.Sub(p.Time).Abs() < age {
			continue // A former generation may have continued in a site that was cut off.
		}
		reached[i] = position < oldBelow || position < youngFrom && stamped >= age+t.ClockError
	}
	return reached
}
