package lite_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/lite"
	"raftmq/fsm/pop/inflight"
	"raftmq/fsm/queues"
)

func TestAnIndexBehindTheHorizonGuessesNothing(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		n.putParent(time.Hour)
		n.subscribe("x", "a")
		n.send("a0")
		k := inflight.StreamKey(agents, n.expect("x", "a0@0")[0].Stream)
		resume := n.sendUnindexed("a1")
		ctx, end := n.t.Context(), n.raft.Store.PublishedEnd()
		n.commit(command.LiteSave{Horizon: end})
		for what, err := range map[string]error{
			"a send":      n.Lite.Admit(parent, []byte("a")),
			"a receive":   errorOf(n.Lite.Receive(ctx, request("x", 0), "")),
			"a location":  errorOf(n.Lite.Locate(k, 1)),
			"the backlog": errorOf(n.Lite.Backlog(ctx, agents)),
			"a list":      errorOf(n.Lite.List(ctx, lite.Query{Subscription: agents})),
			"a reset":     errorOf(n.Lite.Reset(ctx, agents, "", lite.Start{From: lite.FromEnd}, false)),
			"the losses":  errorOf(n.Lite.Unread(0, func(string) int64 { return end })),
			"an expiry":   n.Lite.Expire(ctx, allAreOld),
		} {
			n.fails(what, err, lite.ErrNotReady)
		}
		_, known := n.Lite.End(k)
		n.want("the end is known", known, false)
		resume()
		time.Sleep(invisible)
		n.want("the end", fmt.Sprint(n.Lite.End(k)), "2 true")
		n.expect("x", "a0@0#2 a1@1")
	})
}

func TestASubscriptionWhileTheIndexIsBehindTakesEffect(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		n.send("a0")
		n.expect("x", "")
		resume := n.sendUnindexed("b0")
		n.commit(command.LiteSave{Horizon: n.raft.Store.PublishedEnd()})
		n.subscribe("x", "a")
		synctest.Wait()
		resume()
		n.expect("x", "a0@0")
	})
}

func TestANewLeaderCallsAMessageGoneOnlyAfterItHasReadItsLog(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		n.sendAndHide("a0", "a1")
		k := inflight.StreamKey(agents, 1)
		resume := n.sendUnindexed("a2")
		n.raft.Follow(2, "")
		synctest.Wait()
		n.fails("before the term", errorOf(n.Lite.Locate(k, 2)), queues.ErrNotYet)
		n.raft.Lead(2)
		synctest.Wait()
		n.fails("in the term", errorOf(n.Lite.Locate(k, 2)), queues.ErrNotYet)
		n.check(errorOf(n.Lite.Locate(k, 1)))
		resume()
		synctest.Wait()
		at, err := n.Lite.Locate(k, 2)
		n.check(err)
		n.want("the offset", at.Offset, 2)
		n.fails("below the floor", errorOf(n.Lite.Locate(k, 0)), queues.ErrGone)
		n.fails("behind the end", errorOf(n.Lite.Locate(k, 3)), queues.ErrGone)
		n.reset("a", lite.FromOffset, 2)
		n.want("passed offsets", []bool{n.Lite.Passed(k, 1), n.Lite.Passed(k, 2)}, "[true false]")
	})
}

func TestAnUnreadableMessageIsNotGoneAndHidesNoPage(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		n.sendAndHide("a0", "a1")
		s, d := n.onDisk()
		d.failWith(errDisk)
		n.fails("its location", errorOf(s.Locate(inflight.StreamKey(agents, 1), 1)), queues.ErrNotYet)
		for _, from := range []lite.From{lite.FromFirst, lite.FromTime} {
			_, _, err := s.Messages(n.t.Context(), parent, "a", lite.Start{From: from}, 1)
			n.fails("a read", err, errDisk)
		}
		page, err := s.List(n.t.Context(), lite.Query{Subscription: agents})
		n.check(err)
		n.want("the name is listed with a lag", len(page.Topics) == 1 && page.Topics[0].Lag > 0, true)
	})
}
