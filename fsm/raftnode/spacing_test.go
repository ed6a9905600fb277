package raftnode

import (
	"sync"
	"testing"
	"time"

	"raftmq/scripts/testkit"
)

func TestCommandsOnAScheduleShareEntries(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startWiredCluster(t)
		leader := c.nodes[c.lead].raft
		before := leader.LastIndex()
		var senders sync.WaitGroup
		for range 600 {
			senders.Go(func() {
				if took := c.write(t, 1); took > 7*callTime {
					t.Errorf("a command took %v, and a call takes %v", took, callTime)
				}
			})
			time.Sleep(callTime * 2 / 3)
		}
		senders.Wait()
		if entries := leader.LastIndex() - before; entries > 220 {
			t.Errorf("the leader made %d entries in the time of 400 commits, want about half as many", entries)
		}
	})
}

// Without any delay, such senders form two groups that take turns, so a command takes the time of two commits.
func TestSpacingDoesNotSlowSynchronousSenders(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startWiredCluster(t)
		began := time.Now()
		var senders sync.WaitGroup
		for i := range 3 {
			senders.Go(func() {
				for range 200 {
					time.Sleep(time.Duration(i+1) * callTime / 10)
					c.write(t, 1)
				}
			})
		}
		senders.Wait()
		if took := time.Since(began); took > 460*callTime {
			t.Errorf("200 commands of each sender took the time of %d commits", took/callTime)
		}
	})
}
