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

func TestAnOrderlyPullerContinuesBehindItsDeadLetter(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := popNode(t)
		n.change(command.GroupPut{Group: command.DefaultGroup("g")})
		expectLocked(t, "at first", n.lock("x", 0), 0)
		n.put("T", "", "consumed")
		stuck := n.put("T", "", "stuck")
		n.put("T", "", "next")
		n.setOffset("T", 1)
		synctest.Wait()
		_, _, err := n.InFlight.DeadLetter(t.Context(), messaging.Intervention{
			Selection: pop.Selection{Group: "g"},
			ID:        string(stuck.IDs),
			Filter:    func(string) messaging.Filter { return messaging.Filter{} },
			MayPass:   func(pop.Unfinished) error { return nil },
		})
		is(t, err, nil)
		equal(t, "the dead letter", string(n.stored("%DLQ%g", 0, 0).Body), "stuck")
		offset, _ := n.raft.Tables.ConsumerOffset("g", "T", 0)
		equal(t, "the offset", offset, 2)
	})
}
