package peers

import (
	"testing"
	"time"

	"raftmq/membership"
)

// A node that is down may have led with a wrong clock.
func TestClockError(t *testing.T) {
	of := func(ahead ...time.Duration) (out []membership.Member) {
		for i, d := range ahead {
			state := membership.Alive
			if i%2 == 1 {
				state = membership.Failed
			}
			out = append(out, membership.Member{State: state, ClockAhead: d})
		}
		return out
	}
	for _, tc := range []struct {
		members []membership.Member
		want    time.Duration
	}{
		{nil, 0},
		{of(0, 30*time.Millisecond, -900*time.Millisecond), 0},
		{of(0, -time.Hour), time.Hour},
		{of(0, 2*time.Second, -10*time.Minute), 10 * time.Minute},
	} {
		if got := clockError(tc.members, time.Second); got != tc.want {
			t.Errorf("%+v: %v, want %v", tc.members, got, tc.want)
		}
	}
}
