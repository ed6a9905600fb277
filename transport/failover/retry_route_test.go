package failover

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestAConsumerHasARebalanceToTakeEachNewShare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMeasures(t, Config{})
		takesInTime := func(who asker, shares ...string) {
			t.Helper()
			for i, pause := range []time.Duration{0, RebalanceTime, time.Nanosecond} {
				time.Sleep(pause)
				if got := m.hasTaken(who, shares); got != (i == 2) {
					t.Fatalf("at query %d, the shares %v count as taken: %t", i, shares, got)
				}
			}
		}
		takesInTime(asker{1, "g"}, "y")
		takesInTime(asker{1, "g"}, "y", "z")
		takesInTime(asker{2, "g"}, "y", "z")
		m.OtherLeaderChanged()
		takesInTime(asker{2, "g"}, "y", "z")
	})
}
