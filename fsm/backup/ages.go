package backup

import (
	"math"
	"slices"
	"time"

	"raftmq/fsm/age"
)

// longestPause is more than the time between two of the leader's restore points after thinning.
const longestPause = 3 * thinnedTo

// ages decides which restore points have reached an age, by the three cases of an age.Timeline. Where the monotonic
// clock does not know, the age is the sum of the pauses between the later restore points. A command has only that case.
type ages struct {
	interval  time.Duration    // of the leader; 0 for a command
	positions map[string]int64 // numbers the restore points in the order in which the leader has first seen them
	next      int64
	seen      age.Timeline
}

// look notes the restore points that are new to the leader.
func (a *ages) look(points []Point) {
	if a.positions == nil {
		a.positions = map[string]int64{}
	}
	for _, p := range points {
		if _, known := a.positions[p.Name]; !known {
			a.positions[p.Name] = a.next
			a.next++
		}
	}
	a.seen.Look(0, a.next, true)
}

// lookAgain notes that the next restore point does not exist yet.
func (a *ages) lookAgain() {
	if a.next > 0 {
		a.look(nil)
	}
}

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
	oldBelow, youngFrom := t.ages.seen.Bounds(age)
	reached := make([]bool, len(points))
	position := int64(math.MaxInt64)
	for i, stamped := range slices.Backward(t.ages.byTimestamps(points, t.m.Time, keep)) {
		p := points[i]
		if i+1 < len(points) && points[i+1].BrokerGroupID != p.BrokerGroupID {
			position = math.MaxInt64
		}
		// A restore point that was listed late is still older than the later restore points of its generation.
		position = min(position, t.ages.positions[p.Name])
		if p.BrokerGroupID != t.generation && position >= oldBelow && t.m.Time.Sub(p.Time).Abs() < age {
			continue // A former generation may have continued in a site that was cut off.
		}
		reached[i] = position < oldBelow || position < youngFrom && stamped >= age+t.ClockError
	}
	return reached
}
