package messaging_test

import (
	"testing"
	"testing/synctest"

	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/pop"
	"raftmq/scripts/testkit"
)

func TestAnOrderlyPullerStandsAtItsFirstMatch(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := popNode(t)
		b := n.useBucket()
		n.change(command.GroupPut{Group: command.DefaultGroup("g")})
		expectLocked(t, "at first", n.lock("x", 0), 0)
		for _, tag := range []string{"yes", "no", "yes", "no"} {
			n.put("T", "TAGS="+tag, "body")
		}
		n.setOffset("T", 1)
		synctest.Wait()
		var read messaging.Read
		n.filter("TAG", "yes")(&read)
		filter := func(string) messaging.Filter { return read.Filter }
		list, _, err := n.InFlight.List(pop.Selection{Group: "g"}, filter, 0, 10)
		if err != nil || len(list) != 1 || list[0].Offset != 2 || list[0].Behind != 1 || list[0].Client != "x" {
			t.Errorf("the list is %+v, with the error %v", list, err)
		}
		b.away.Store(true)
		_, _, err = n.InFlight.List(pop.Selection{Group: "g"}, filter, 0, 10)
		is(t, err, messaging.ErrBusy)
	})
}
