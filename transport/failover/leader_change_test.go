package failover

import (
	"testing"
	"testing/synctest"
	"time"

	"raftmq/fsm/raftnode"
)

func TestOnlyAnotherLeaderMakesConsumerGroupsUnstable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMeasures(t, Config{LeaderAddress: func() string { return "" }})
		m.cfg.Leader.Stop() // There are no consumers to notify.
		for i, step := range []struct {
			leader string
			stable bool
		}{
			{"n1", true}, {"n1", true}, {"", true}, {"n1", true},
			{"n2", false}, {"n2", true}, {"", true}, {"n1", false},
		} {
			time.Sleep(StableTime + time.Nanosecond)
			m.StateChanged(raftnode.State{LeaderID: step.leader})
			if stable := m.IsStable("g"); stable != step.stable {
				t.Errorf("after step %d with the leader %q, the consumer group is stable: %t", i, step.leader, stable)
			}
		}
	})
}
