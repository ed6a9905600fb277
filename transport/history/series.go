package history

import (
	"time"

	"raftmq/transport/api"
)

// A slot is the number of a step since 1970. The hour has a point for each step, the day one for each dayStep.
const (
	step       = 15 * time.Second
	dayStep    = 10 * time.Minute
	hourPoints = int64(time.Hour / step)
	dayPoints  = int64(24 * time.Hour / dayStep)
	daySlots   = int64(dayStep / step) // in one point of the day
	maxSlot    = 1 << 40               // far in the future, and far from an overflow
)

func slotOf(t time.Time) int64 { return t.UnixMilli() / step.Milliseconds() }

// window holds the newest points of a series. It grows up to its size.
type window struct {
	first  int64 // number of points[0]
	points []float32
}

// at returns a point, and whether the window covers it.
func (w *window) at(n int64) (float32, bool) {
	if n < w.first || n >= w.first+int64(len(w.points)) {
		return api.Unknown, false
	}
	return w.points[n-w.first], true
}

// put sets a point, and forgets those that are size or more before it. A number before the window, which a clock that
// was set back causes, begins it anew.
func (w *window) put(n int64, value float32, size int64) {
	if len(w.points) == 0 || n < w.first || n >= w.first+int64(len(w.points))+size-1 {
		w.first, w.points = n, w.points[:0]
	}
	if drop := n - w.first + 1 - size; drop > 0 {
		w.first, w.points = w.first+drop, w.points[:copy(w.points, w.points[drop:])]
	}
	for int64(len(w.points)) <= n-w.first {
		if len(w.points) == cap(w.points) { // append would exceed the size
			w.points = append(make([]float32, 0, min(2*int64(len(w.points))+4, size)), w.points...)
		}
		w.points = append(w.points, api.Unknown)
	}
	w.points[n-w.first] = value
}

// series is one figure over the last hour and day.
type series struct {
	hour, day window
	steps     float32 // that the newest point of the day is made of
}

func (s *series) put(slot int64, value float32, peak bool) {
	if !api.Known(value) {
		return
	}
	s.hour.put(slot, value, hourPoints)
	switch so, _ := s.day.at(slot / daySlots); {
	case !api.Known(so):
		s.steps = 0
	case peak:
		value = max(value, so)
	default:
		value = so + (value-so)/(s.steps+1)
	}
	s.steps++
	s.day.put(slot/daySlots, value, dayPoints)
}

// span is the points that a request asks for.
type span struct {
	day         bool
	first, size int64
	slots       int64 // in one point
}

// spanOf ends with the point of the last step that has ended.
func spanOf(day bool, now time.Time) span {
	last := slotOf(now) - 1
	if day {
		return span{true, last/daySlots - dayPoints + 1, dayPoints, daySlots}
	}
	return span{false, last - hourPoints + 1, hourPoints, 1}
}

func (s *series) at(p span, n int64) (float32, bool) {
	if p.day {
		return s.day.at(n)
	}
	return s.hour.at(n)
}

func (s *series) read(p span) api.Points {
	points := make(api.Points, p.size)
	for i := range points {
		points[i], _ = s.at(p, p.first+int64(i))
	}
	return points
}
