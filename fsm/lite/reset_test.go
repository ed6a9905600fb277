package lite_test

import (
	"fmt"
	"testing"
	"time"

	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/lite"
	"raftmq/fsm/messaging"
	"raftmq/fsm/pop"
	"raftmq/fsm/pop/inflight"
	"raftmq/fsm/queues"
	"raftmq/fsm/raftnode"
)

func (n *node) reset(name string, from lite.From, value int64) lite.Moved {
	n.t.Helper()
	moved, err := n.Lite.Reset(n.t.Context(), agents, name, lite.Start{From: from, Value: value}, false)
	n.check(err)
	return moved
}

func TestAResetCountsOnlyRetainedMessages(t *testing.T) {
	run(t, command.LiteGroup{LiteWildcard: true}, func(n *node) {
		n.sendAndHide("a0 a1 b0", "a2 a3")
		last := n.sendLater("a4")
		n.want("beyond the end", n.reset("", lite.FromOffset, 9), lite.Moved{Names: 1, Skipped: 3})
		n.want("two back", n.reset("a", lite.FromEarlier, 2), lite.Moved{Names: 1, Repeated: 2})
		n.want("to a time", n.reset("a", lite.FromTime, last), lite.Moved{Names: 1, Skipped: 1})
		n.want("before the first", n.reset("a", lite.FromOffset, 0), lite.Moved{Names: 1, Repeated: 2})
		n.want("in a name that is gone", n.reset("b", lite.FromEnd, 0), lite.Moved{})
		n.expect("x", "a2@2 a3@3 a4@4")
	})
}

func TestAResetToThePresentOffsetOnlyRedeliversInFlightMessages(t *testing.T) {
	run(t, command.LiteGroup{LiteWildcard: true}, func(n *node) {
		n.send("a0")
		n.reset("a", lite.FromFirst, 0)
		n.want("commands", n.raft.Kinds[command.KindLiteReset].Load(), 0)
		n.expect("x", "a0@0")
		n.want("the reset", n.reset("a", lite.FromFirst, 0), lite.Moved{Names: 1})
		n.expect("y", "a0@0")
	})
}

func TestAResetOfManyNamesStopsAtAFailureAndCanBeRepeated(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		n.sendToEach(numbered(2001))
		n.settle()
		n.raft.Lose.Store(new(raftnode.ErrLeadershipLost))
		_, err := n.Lite.Reset(n.t.Context(), agents, "", lite.Start{From: lite.FromEnd}, false)
		n.want("the reset has failed", err != nil, true)
		n.want("the reset", n.reset("", lite.FromEnd, 0), lite.Moved{Names: 2001, Skipped: 2001})
		n.want("commands", n.raft.Kinds[command.KindLiteReset].Load(), 2)
		n.want("the backlog", n.backlog(), lite.Backlog{})
	})
}

func TestARefusedResetMovesNothing(t *testing.T) {
	run(t, command.LiteGroup{LiteWildcard: true}, func(n *node) {
		n.sendAndHide("a0", "a1 b0")
		last := n.sendLater("b1")
		s, d := n.onDisk()
		d.failWith(errDisk)
		end := lite.Start{From: lite.FromEnd}
		for _, c := range []struct {
			of   inflight.Subscription
			name string
			to   lite.Start
			want error
		}{
			{agents, "b", lite.Start{From: lite.FromEarlier, Value: -1}, pop.ErrLimit},
			{agents, "a b", end, lite.ErrName},
			{inflight.Subscription{Topic: parent, Group: "unbound"}, "", end, lite.ErrBinding},
			{inflight.Subscription{Topic: "other", Group: group}, "", end, lite.ErrBinding},
			{agents, "", end, errDisk},
			{agents, "b", lite.Start{From: lite.FromTime, Value: last}, errDisk},
		} {
			n.fails(fmt.Sprint(c), errorOf(s.Reset(n.t.Context(), c.of, c.name, c.to, false)), c.want)
		}
		n.want("messages", n.backlog().Messages(), 3)
	})
}

func TestAResetToATimeFindsItsPlaceWithinAQueue(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		src := n.restartOnSource()
		var times []int64
		for range 3 {
			time.Sleep(time.Second)
			times = append(times, time.Now().UnixMilli())
			n.sendKeyed("a", messaging.SendOptions{}) // All of them go to the first queue.
		}
		reads := src.countReads()
		n.want("to the second message", n.reset("a", lite.FromTime, times[1]), lite.Moved{Names: 1, Skipped: 1})
		n.want("read messages", reads.Load(), 1)
		src.onGet(func(req *store.GetRequest, res *store.GetResult) { withhold(req, res, store.OffsetFoundNull) })
		last := lite.Start{From: lite.FromTime, Value: times[2]}
		n.fails("to damage", errorOf(n.Lite.Reset(n.t.Context(), agents, "a", last, false)), queues.ErrNotYet)
		n.want("to the future", n.reset("a", lite.FromTime, times[2]+1), lite.Moved{Names: 1, Skipped: 2})
		src.afterGet.Store(nil)
		src.searchFails.Store(true)
		n.fails("with a failed search", errorOf(n.Lite.Reset(n.t.Context(), agents, "a", last, false)), errDisk)
		n.want("messages", n.backlog().Messages(), 0)
	})
}

func TestAResetLeavesOutANameThatIsGoneMeanwhile(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		n.sendAndHide("a0", "a1 b0")
		floor := n.raft.Store.PublishedEnd()
		n.send("a2")
		s, d := n.onDisk()
		d.beforeNextRead(func() { n.raft.Tables.Lite.RaiseFloor(parent, floor) })
		moved, err := s.Reset(n.t.Context(), agents, "", lite.Start{From: lite.FromEnd}, false)
		n.check(err)
		n.want("the reset", moved, lite.Moved{Names: 1, Skipped: 2})
	})
}
