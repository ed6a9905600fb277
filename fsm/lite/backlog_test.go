package lite_test

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/lite"
	"raftmq/fsm/pop"
)

func TestTheBacklogCountsEachKindOfUnfinishedMessage(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		n.subscribe("x", "a", "f")
		n.subscribe("y", "b")
		n.send("a0", "f0")
		synctest.Wait()
		n.ack(n.receive("x").handles...)
		oldestOther := n.sendLater("c0")
		oldestSubscribed := n.sendLater("a1")
		n.sendLater("a2", "b0", "c1", "d0", "e0")
		suspend := pop.Change{Invisible: time.Hour, Suspend: true}
		n.check(errorOf(n.Pop.ChangeInvisible(n.t.Context(), group, parent, n.expect("y", "b0@0")[0], suspend)))
		n.expect("x", "a1@1 a2@2")
		want := lite.Backlog{
			Subscribed: lite.Waiting{Names: 2, Messages: 3, OldestMillis: oldestSubscribed},
			Others:     lite.Waiting{Names: 3, Messages: 4, OldestMillis: oldestOther},
			InFlight:   2,
			Retrying:   1,
		}
		n.want("the backlog", n.backlog(), want)
		n.want("all messages", n.backlog().Messages(), 7)
		n.bind(command.LiteGroup{LiteWildcard: true})
		all := lite.Waiting{Names: 5, Messages: 7, OldestMillis: oldestOther}
		n.want("the backlog of a wildcard group", n.backlog().Subscribed, all)
	})
}

func TestTheBacklogLeavesOutMessagesThatAreGone(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		n.sendAndHide("a0 a1 b0", "a2 c0")
		b := n.backlog().Others
		n.want("names and messages", []int64{b.Names, b.Messages}, "[2 2]")
	})
}

func TestOnlyALargeBacklogIsCachedAndAResetRenewsIt(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		n.sendToEach(numbered(4999))
		n.send("a0", "a1")
		s, d := n.onDisk()
		counts := func(what string, want int) {
			n.t.Helper()
			synctest.Wait()
			d.onRead(sync.OnceValue(func() error { // A count takes 10 ms, so it serves for 500 ms.
				time.Sleep(10 * time.Millisecond)
				return nil
			}))
			b, err := s.Backlog(n.t.Context(), agents)
			d.failWith(nil)
			n.check(err)
			n.want(what, b.Messages(), want)
		}
		counts("with 5,000 names", 5001)
		n.send("b0")
		counts("with a further name", 5002)
		n.send("b1")
		time.Sleep(499 * time.Millisecond)
		counts("while the count serves", 5002)
		time.Sleep(time.Millisecond)
		counts("afterwards", 5003)
		n.check(errorOf(s.Reset(n.t.Context(), agents, "b", lite.Start{From: lite.FromEnd}, false)))
		counts("after a reset", 5001)
	})
}

func TestTheBacklogDoesNotWaitForAnIndexThatFails(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		n.send("a0")
		s, d := n.onDisk()
		d.failWith(errDisk)
		indexed := n.raft.Store.PublishedEnd()
		n.send("a1")
		synctest.Wait()
		began := time.Now()
		n.fails("the backlog", errorOf(s.Backlog(n.t.Context(), agents)), lite.ErrNotReady)
		n.want("the wait", time.Since(began), "0s")
		n.fails("the failure in the figures", s.Stats().Failure, errDisk)
		n.want("unread bytes", s.Stats().BehindBytes, n.raft.Store.PublishedEnd()-indexed)
		d.failWith(nil)
		time.Sleep(time.Second)
		b, err := s.Backlog(n.t.Context(), agents)
		n.check(err)
		n.want("messages", b.Messages(), 2)
	})
}

func TestTheBacklogLeavesOutTheDeliveriesOfOtherConsumerGroups(t *testing.T) {
	run(t, command.LiteGroup{LiteWildcard: true}, func(n *node) {
		other := lite.Change{Member: member("y"), Action: command.LiteAdd, Names: numbered(20)}
		other.Subscription = n.bindAnother("other")
		n.check(n.Lite.Subscribe(n.t.Context(), other))
		n.sendToEach(other.Names)
		synctest.Wait()
		n.receive("x", func(r *pop.Request) { r.Max = 12 })
		held := n.receive("y", func(r *pop.Request) { r.Group = other.Group }).handles
		n.want("messages of the other consumer group", len(held), 20)
		n.want("messages in flight", n.backlog().InFlight, 12)
	})
}

func TestALaterCountReachesTheTrimmedNamesThatAnEarlierCountHasLeftOut(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		names := numbered(2001) // One count reads 2,000 of them.
		n.sendToEach(names)
		floor := n.raft.Store.PublishedEnd()
		n.sendToEach(append(names, names...))
		synctest.Wait()
		n.raft.Tables.Lite.RaiseFloor(parent, floor)
		n.want("the first count, with one message that is gone", n.backlog().Messages(), 2*2001+1)
		n.want("the second count", n.backlog().Messages(), 2*2001)
	})
}

func TestTheBacklogTakesTheTimeOfTheLastMessageIfItNeedNotOrCannotRead(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		first := n.sendLater("a0")
		s, d := n.onDisk()
		counts := func(messages, oldest int64) {
			n.t.Helper()
			b, err := s.Backlog(n.t.Context(), agents)
			n.check(err)
			n.want("the backlog", b.Others, lite.Waiting{Names: 1, Messages: messages, OldestMillis: oldest})
		}
		d.beforeNextRead(func() { n.t.Error("the count has read the only message of a name") })
		counts(1, first)
		d.failWith(nil)
		last := n.sendLater("a1")
		counts(2, first)
		d.failWith(errDisk)
		counts(2, last)
	})
}

func TestACountIsRefusedIfTheIndexFallsBehindMeanwhile(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		n.send("a0", "a1")
		s, d := n.onDisk()
		d.beforeNextRead(n.fallBehind)
		n.fails("the backlog", errorOf(s.Backlog(n.t.Context(), agents)), lite.ErrNotReady)
	})
}
