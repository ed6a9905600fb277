package lite_test

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/lite"
	"raftmq/fsm/messaging"
	"raftmq/fsm/pop"
)

func forAnHour(r *pop.Request) { r.Invisible = time.Hour }

func TestAFormerSubscriberLosesItsMessagesAfterTheGrace(t *testing.T) {
	for name, leave := range map[string]func(*node){
		"takeover":     func(n *node) { n.subscribe("y", "a") },
		"removal":      func(n *node) { n.check(n.tryChange("x", command.LiteRemove, "a")) },
		"complete set": func(n *node) { n.check(n.tryChange("x", command.LiteReplace, "b")) },
	} {
		for _, newLeader := range []bool{false, true} {
			t.Run(fmt.Sprint(name, " ", newLeader), func(t *testing.T) {
				run(t, command.LiteGroup{LiteExclusive: true}, func(n *node) {
					n.subscribe("x", "a", "b")
					n.send("a1", "a2", "a3")
					held := n.expect("x", "a1@0 a2@1 a3@2")
					n.send("b1")
					kept := n.expect("x", "b1@0")
					leave(n)
					if newLeader {
						n.restart(func() {})
					}
					time.Sleep(lite.Grace - time.Millisecond)
					n.want("stale within the grace", n.ack(held[0]), "[false]")
					time.Sleep(2 * time.Second)
					n.want("stale after the grace", n.ack(held[1], kept[0]), "[true false]")
					err := n.Pop.DeadLetter(n.t.Context(), group, parent, held[1])
					n.want("a dead letter is refused", errors.Is(err, messaging.ErrStaleHandle), true)
					n.subscribe("y", "a")
					n.expect("y", "a2@1 a3@2")
				})
			})
		}
	}
}

func TestALeaderWithoutTheSetsWaitsUntilTheyAreRepeated(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		n.subscribe("x", "a", "b")
		n.send("a1")
		n.expect("x", "a1@0", forAnHour)
		n.send("b1")
		n.expect("x", "b1@0", forAnHour)
		n.restart(func() { n.raft.Tables.LiteSets.Drop(func(_, _ string) bool { return true }) })
		n.subscribe("y", "a", "b")
		time.Sleep(30 * time.Second)
		n.check(n.tryChange("x", command.LiteReplace, "a"))
		time.Sleep(time.Minute)
		n.expect("y", "b1@0")
	})
}

func TestAWildcardConsumerKeepsItsMessages(t *testing.T) {
	run(t, command.LiteGroup{LiteWildcard: true}, func(n *node) {
		n.send("a1")
		held := n.expect("x", "a1@0", forAnHour)
		time.Sleep(2 * time.Minute)
		n.want("stale", n.ack(held...), "[false]")
	})
}

func TestTheGracesOfSeveralNamesRunTogether(t *testing.T) {
	run(t, command.LiteGroup{LiteExclusive: true}, func(n *node) {
		names := numbered(10)
		n.subscribe("x", names...)
		n.sendToEach(names)
		synctest.Wait()
		n.want("messages of x", len(n.receive("x").handles), 10)
		n.subscribe("y", names...)
		time.Sleep(lite.Grace + 2*time.Second)
		n.want("messages of y", len(n.receive("y").handles), 10)
	})
}

func TestTheHolderOfAnExclusiveNameKeepsItsMessagesWhileNoOwnerIsKnown(t *testing.T) {
	run(t, command.LiteGroup{LiteExclusive: true}, func(n *node) {
		n.subscribe("x", "a")
		n.send("a0")
		held := n.expect("x", "a0@0", forAnHour)
		n.restartFromSnapshot()
		time.Sleep(50 * time.Second)
		n.want("stale", n.ack(held...), "[false]")
	})
}

func TestASubscriberMayAcknowledgeAMessageWhoseLiteTopicHasExpired(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		n.putParent(time.Hour)
		n.subscribe("x", "a")
		n.send("a0")
		held := n.expect("x", "a0@0", forAnHour)
		n.check(n.Lite.Expire(n.t.Context(), allAreOld))
		time.Sleep(2 * time.Minute)
		n.want("stale", n.ack(held...), "[false]")
	})
}
