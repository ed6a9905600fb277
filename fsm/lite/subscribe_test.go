package lite_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/lite"
	"raftmq/fsm/messaging"
	"raftmq/fsm/pop/inflight"
)

func (n *node) refused(err error, want messaging.Reason) {
	n.t.Helper()
	if !errors.Is(err, want) {
		n.t.Fatalf("got %v, want %v", err, want)
	}
}

func TestATakeoverEvictsAndARepeatedSetDoesNotTakeTheNameBack(t *testing.T) {
	run(t, command.LiteGroup{LiteExclusive: true, LiteResetOnTakeover: true}, func(n *node) {
		var notices []string
		n.Lite.OnEviction(func(m lite.Member, name string) { notices = append(notices, m.Client+":"+name) })
		n.subscribe("x", "a", "b")
		n.send("a1")
		n.ack(n.expect("x", "a1@0")...)
		n.subscribe("x", "a")
		n.expect("x", "")
		n.send("a2", "b1")
		n.subscribe("y", "a")
		n.check(n.tryChange("x", command.LiteReplace, "a", "b"))
		n.want("notices", notices, "[x:a x:a]")
		n.expect("x", "b1@0")
		n.expect("y", "a1@0 a2@1")
	})
}

func TestABatchThatCrossesARemovalIsGivenBack(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		n.subscribe("x", "a")
		n.subscribe("y", "a")
		n.send("a1")
		n.raft.Paused.Store(true)
		go func() { _ = n.tryChange("x", command.LiteRemove, "a") }()
		synctest.Wait()
		got := make(chan delivery)
		go func() { got <- n.receive("x") }()
		synctest.Wait()
		n.want("the removal and the take", n.raft.Waiting(), 2)
		n.raft.Paused.Store(false)
		n.want("the former subscriber's batch", <-got, "")
		n.expect("y", "a1@0")
	})
}

func TestAnUnchangedSetCostsNoCommandAndKeepsTheSetAlive(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		for range 10 {
			n.check(n.tryChange("x", command.LiteReplace, "b", "a", "b"))
			time.Sleep(30 * time.Second)
		}
		n.want("commands", n.raft.Kinds[command.KindLiteSubscribe].Load(), 1)
		n.Lite.Republish()
		time.Sleep(time.Second)
		n.want("commands after a restart of another node", n.raft.Kinds[command.KindLiteSubscribe].Load(), 2)
		n.want("subscriptions", n.Lite.Stats().Subscriptions, 2)
	})
}

func TestOffsetOptions(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		n.send("a1")
		time.Sleep(time.Second)
		between := time.Now().UnixMilli()
		n.send("b1", "a2", "a3")
		for _, c := range []struct {
			from  lite.From
			value int64
			want  string
		}{
			{lite.FromEnd, 0, ""},
			{lite.FromEarlier, 1, "a3@2"},
			{lite.FromCurrent, 0, ""},
			{lite.FromFirst, 0, "a1@0 a2@1 a3@2"},
			{lite.FromTime, between, "a2@1 a3@2"},
			{lite.FromTime, between + 3_600_000, ""},
			{lite.FromOffset, 2, "a3@2"},
			{lite.FromOffset, 99, ""},
		} {
			change := lite.Change{Member: member("x"), Action: command.LiteAdd, Names: []string{"a", "unknown"}}
			change.Start = lite.Start{From: c.from, Value: c.value}
			n.check(n.Pop.SubscribeLite(context.Background(), change))
			n.settle()
			n.expect("x", c.want)
		}
		n.send("a4")
		n.expect("x", "a4@3")
	})
}

func TestLimitsRefuseOnlyWhatIsNew(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		for _, name := range []string{"a b", "a%", "é", strings.Repeat("a", 65)} {
			n.refused(n.trySend(name, "m"), messaging.ErrLiteTopic)
			n.refused(n.tryChange("x", command.LiteAdd, name), messaging.ErrLiteTopic)
		}
		n.send("a1", "b1")
		n.refused(n.trySend("c", "m"), messaging.ErrLiteTopicLimit)
		n.send("a2")
		n.subscribe("x", "a", "c")
		n.refused(n.tryChange("y", command.LiteAdd, "b"), messaging.ErrLiteSubscriptionLimit)
		n.check(n.tryChange("x", command.LiteReplace, "a", "d"))
		n.expect("x", "a1@0 a2@1")
	}, func(cfg *messaging.Config) { cfg.MaxLiteTopics = func() int { return 2 } })
}

func TestEachMessageOfABatchJoinsItsLiteTopic(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		n.subscribe("x", "a")
		n.check(n.trySend("filler", strings.Repeat(" ", segmentSize-600))) // The batch begins the next segment.
		var body []byte
		for i, name := range []string{"a", "b", "", "a"} {
			props := record.AppendEmptyLiteLink(record.AppendProperty(nil, record.PropertyLiteTopic, name))
			body = record.AppendBatchEntry(body, record.BatchEntry{Body: fmt.Append(nil, "m", i), Properties: props})
		}
		n.check(n.sendWith(nil, body, true))
		n.expect("x", "m0@0 m3@1")
	})
}

func TestOnlyAnAdditionIsRefusedForNamesThatCannotCount(t *testing.T) {
	run(t, command.LiteGroup{LiteWildcard: true}, func(n *node) {
		n.refused(n.tryChange("x", command.LiteAdd, "a"), messaging.ErrInvalid)
		n.check(n.tryChange("x", command.LiteReplace, "a"))
		n.want("subscriptions of a wildcard group", n.Lite.Stats().Subscriptions, 0)
		n.bind(command.LiteGroup{})
		n.check(n.tryChange("x", command.LiteReplace, "a", "b c"))
		n.want("the set", n.raft.Tables.LiteSets.Names(member("x")), "[a]")
	})
}

func TestTheQuotaOfAClientRefusesOnlyASetThatGrows(t *testing.T) {
	run(t, command.LiteGroup{LiteClientQuota: new(int32(5))}, func(n *node) {
		names := numbered(305) // A client may exceed its quota by 300.
		n.subscribe("x", names...)
		n.refused(n.tryChange("x", command.LiteAdd, "a"), messaging.ErrLiteSubscriptionLimit)
		n.bind(command.LiteGroup{LiteClientQuota: new(int32(1))})
		n.subscribe("x", names[0])
		n.check(n.tryChange("x", command.LiteReplace, append(names[1:], "a")...))
		n.check(n.tryChange("x", command.LiteRemove, "a", "unknown"))
		n.want("subscriptions", n.Lite.Stats().Subscriptions, 304)
		n.want("refusals", n.Lite.Stats().Refused, 1)
	})
}

func TestATakeoverSucceedsAtTheLimitOfSubscriptions(t *testing.T) {
	run(t, command.LiteGroup{LiteExclusive: true}, func(n *node) {
		n.subscribe("x", "a", "b")
		n.subscribe("y", "a", "c")
		n.refused(n.tryChange("y", command.LiteAdd, "b", "d"), messaging.ErrLiteSubscriptionLimit)
		n.subscribe("y", "b")
		n.want("the names of y", n.raft.Tables.LiteSets.Size(member("y")), 3)
	}, func(cfg *messaging.Config) { cfg.MaxLiteTopics = func() int { return 3 } })
}

func TestAnUnsubscriptionResetsOnlyTheNamesThatTheClientHad(t *testing.T) {
	run(t, command.LiteGroup{LiteResetOnUnsubscribe: true}, func(n *node) {
		n.send("a0", "b0")
		n.reset("", lite.FromEnd, 0)
		n.subscribe("x", "a")
		n.subscribe("y", "a", "b")
		n.check(n.tryChange("x", command.LiteRemove, "a", "b"))
		n.expect("y", "a0@0")
	})
}

func TestEachRequestToRepublishRepeatsEachSetOnce(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		republishes := func(sets int) {
			t.Helper()
			commands := &n.raft.Kinds[command.KindLiteSubscribe]
			before := commands.Load()
			n.want("the leader republishes", n.Lite.Republish(), true)
			time.Sleep(time.Second)
			n.want("repeated sets", commands.Load()-before, sets)
		}
		synctest.Wait()
		republishes(0)
		n.subscribe("x", "a", "b")
		republishes(1)
		n.subscribe("y", "a")
		republishes(2)
		republishes(2)
		n.check(n.tryChange("x", command.LiteRemove, "a", "b"))
		republishes(1)
	})
}

func TestARefusalNamesTheBindingOfTheConsumerGroup(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		for want, of := range map[string]inflight.Subscription{
			"plain has no lite-parent":                       {Topic: parent, Group: "plain"},
			"agents has the lite-parent sessions, not other": {Topic: "other", Group: group},
		} {
			n.want("the refusal", errorOf(n.Lite.Binding(of)), lite.ErrBinding.Error()+": "+want)
		}
	})
}

func TestASubscriptionThatMovesNoOffsetCostsNoReset(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		n.send("a0")
		n.subscribe("x", "a")
		change := lite.Change{Member: member("x"), Action: command.LiteAdd, Names: []string{"unknown"}}
		change.Start = lite.Start{From: lite.FromEnd}
		n.check(n.Pop.SubscribeLite(n.t.Context(), change))
		n.want("resets", n.raft.Kinds[command.KindLiteReset].Load(), 0)
	})
}

func TestOnlyAnAdditionInAnExclusiveGroupEvicts(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		n.subscribe("x", "a", "b")
		n.subscribe("y", "a")
		n.bind(command.LiteGroup{LiteExclusive: true})
		n.check(n.tryChange("y", command.LiteRemove, "b"))
		n.want("evicted members", n.raft.Tables.LiteSets.EvictedMembers(), "[]")
	})
}

func TestAnEvictionLastsForAsLongAsItsClientListsTheName(t *testing.T) {
	run(t, command.LiteGroup{LiteExclusive: true}, func(n *node) {
		evicted := func() []string { return n.raft.Tables.LiteSets.EvictedNames(member("x")) }
		n.subscribe("x", "a", "b")
		n.subscribe("y", "a")
		n.Lite.Republish()
		time.Sleep(time.Second)
		n.want("after the leader has repeated the set", evicted(), "[a]")
		n.check(n.tryChange("x", command.LiteReplace, "a", "b", "c"))
		n.want("after a set with the name", evicted(), "[a]")
		n.check(n.tryChange("x", command.LiteReplace, "b", "c"))
		n.want("after a set without the name", evicted(), "[]")
	})
}

func TestALoweredLimitOfSubscriptionsRefusesOnlyGrowth(t *testing.T) {
	var limit atomic.Int64
	limit.Store(3)
	run(t, command.LiteGroup{LiteExclusive: true}, func(n *node) {
		n.subscribe("x", "a", "b", "c")
		limit.Store(1)
		n.refused(n.tryChange("y", command.LiteAdd, "d"), messaging.ErrLiteSubscriptionLimit)
		n.subscribe("y", "a")
		n.check(n.tryChange("x", command.LiteRemove, "b"))
		n.want("subscriptions", n.Lite.Stats().Subscriptions, 2)
	}, func(cfg *messaging.Config) { cfg.MaxLiteTopics = func() int { return int(limit.Load()) } })
}

func TestANewLeaderGivesEachClientThreeMinutes(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		n.subscribe("x", "a")
		time.Sleep(2 * time.Minute)
		n.restart(func() {})
		time.Sleep(3*time.Minute + time.Second)
		n.want("subscriptions after three minutes", n.Lite.Stats().Subscriptions, 1)
		time.Sleep(5 * time.Second)
		n.want("subscriptions after the next look", n.Lite.Stats().Subscriptions, 0)
	})
}
