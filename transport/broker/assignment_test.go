package broker

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"raftmq/fsm/command"
	"raftmq/fsm/pop/inflight"
	"raftmq/transport/remoting"
)

// TestAssignmentsCoverAllShares: together the members get every readable queue of every broker group.
func TestAssignmentsCoverAllShares(t *testing.T) {
	shares := []command.Share{
		{BrokerGroup: "a", Read: 2, Perm: 6}, {BrokerGroup: "b", Read: 4, Perm: 2}, {BrokerGroup: "c", Read: 3,
			Perm: 4},
	}
	for pops, want := range map[bool][]string{
		false: {"x a0", "x a1", "x c0", "y c1", "y c2"},
		true:  {"x a-1", "x c-1", "y a-1", "y c-1"},
	} {
		var got []string
		for _, member := range []string{"x", "y"} {
			q := remoting.AssignmentQuery{ClientID: member, Strategy: "AVG"}
			for _, a := range assignments(&q, inflight.Mode{Pop: pops}, slices.Clone(shares), []string{"x", "y"}).List {
				got = append(got, fmt.Sprint(member, " ", a.Queue.BrokerName, a.Queue.QueueID))
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("POP %v: %q", pops, got)
		}
	}
}

func TestANodeThatCatchesUpDuringAQueryDoesNotAssignByItsOldTables(t *testing.T) {
	var catchesUp atomic.Bool
	n := popNode(t, 1, func(o *nodeOptions) {
		o.config = func(c *testConfig) {
			c.CaughtUp = func() bool {
				if catchesUp.Swap(false) {
					c.node.putTopic("T", 4)
				}
				return true
			}
		}
	})
	c := n.dial()
	catchesUp.Store(true)
	if got := c.assignment("BROADCASTING"); strings.Count(got, `"queueId"`) != 4 {
		t.Errorf("the assignment is %s, want all 4 queues", got)
	}
}
