package messaging_test

import (
	"fmt"
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/scripts/testkit"
)

// Retries of two groups and delayed messages share a level, whose messages are then delivered bit by bit.
func TestWaitingRetriesFollowTheDeliveries(t *testing.T) {
	n := newNode(t)
	waiting := func(want map[string]int64) {
		t.Helper()
		eventually(t, fmt.Sprint("the waiting retries are ", want), func() bool {
			return maps.Equal(n.Retries.Waiting(), want)
		})
	}
	for _, group := range []string{"a", "b"} {
		_, err := n.EnsureTopic(messaging.NewTopic("%RETRY%"+group, 1))
		is(t, err, nil)
	}
	for _, topic := range []string{"%RETRY%a", "T", "%RETRY%b", "%RETRY%a", "T", "%RETRY%b"} {
		n.put(topic, "DELAY=2", "x")
	}
	n.put("%RETRY%b", "DELAY=1", "x")
	waiting(map[string]int64{"a": 2, "b": 3})
	n.raft.Tables.AdvanceDelay(2, 2)
	waiting(map[string]int64{"a": 1, "b": 3})
	n.raft.Tables.AdvanceDelay(2, 4)
	n.put("%RETRY%b", "DELAY=2", "x")
	waiting(map[string]int64{"b": 3})
	n.raft.Tables.AdvanceDelay(2, 3) // as when the tables are replaced by older ones
	waiting(map[string]int64{"a": 1, "b": 3})
	n.raft.Tables.AdvanceDelay(2, 7)
	n.raft.Tables.AdvanceDelay(1, 1)
	waiting(map[string]int64{})
}

func TestWaitingRetriesAreExactAtTheEdgesOfAPart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const part, all = messaging.PartMessages, 2 * messaging.PartMessages
		n := newNode(t)
		n.change(command.TopicPut{Topic: messaging.NewTopic("%RETRY%g", 1)})
		n.putMany(all, "%RETRY%g", "DELAY=1")
		for _, delivered := range []int64{0, part - 1, part, part + 1, all - 1, all} {
			n.raft.Tables.AdvanceDelay(1, delivered)
			if got := n.Retries.Waiting()["g"]; got != all-delivered {
				t.Errorf("after %d deliveries, %d retries wait, want %d", delivered, got, all-delivered)
			}
		}
	})
}

func TestDelayedMessagesInTheBucketAreNotPassedOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		b := n.useBucket()
		b.away.Store(true)
		n.change(command.TopicPut{Topic: messaging.NewTopic("%RETRY%g", 1)})
		n.put("%RETRY%g", "DELAY=1", "delivered")
		n.put("%RETRY%g", "DELAY=1", "a")
		n.put("%RETRY%g", "DELAY=18", "b")
		n.raft.Tables.AdvanceDelay(1, 1)
		time.Sleep(2 * time.Second)
		visits := func(goOn bool, want string, wantAll bool) {
			t.Helper()
			var bodies string
			all := n.Retries.EachDelayed(func(v record.View) bool {
				bodies += string(v.Body())
				return goOn
			})
			equal(t, "the visited messages", bodies, want)
			equal(t, "all are visited", all, wantAll)
		}
		visits(true, "", false)
		b.away.Store(false)
		visits(true, "ab", true)
		visits(false, "a", false)
		equal(t, "the waiting retries", n.Retries.Waiting()["g"], 2)
	})
}

func TestWaitingRetriesAreDownloadedPartByPartAndOnlyOnce(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		const part, tiered = messaging.PartMessages, 2 * messaging.PartMessages
		n := popNode(t)
		b := n.useBucket()
		b.away.Store(true)
		n.change(command.TopicPut{Topic: messaging.NewTopic("%RETRY%g", 1)})
		n.putMany(tiered+1, "%RETRY%g", "DELAY=1")
		n.offload(record.ScheduleTopic, 0, tiered)
		b.awayBelow.Store(part)
		b.away.Store(false)
		equal(t, "the retries while the first part is away", n.Retries.Waiting()["g"], 1)
		b.awayBelow.Store(0)
		equal(t, "the retries", n.Retries.Waiting()["g"], tiered+1)
		b.away.Store(true)
		equal(t, "the retries while the bucket is away", n.Retries.Waiting()["g"], tiered+1)
		n.raft.Tables.AdvanceDelay(1, part)
		equal(t, "the retries after the delivery of a part", n.Retries.Waiting()["g"], part+1)
	})
}
