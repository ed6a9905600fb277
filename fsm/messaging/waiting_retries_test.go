package messaging_test

import (
	"fmt"
	"maps"
	"sync"
	"testing"
	"testing/synctest"

	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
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
		const part, all, senders = messaging.PartMessages, 2 * messaging.PartMessages, 256
		n := newNode(t)
		n.change(command.TopicPut{Topic: messaging.NewTopic("%RETRY%g", 1)})
		var sending sync.WaitGroup
		for range senders {
			sending.Go(func() {
				for range all / senders {
					if err := n.send(message("%RETRY%g", "DELAY=1", "x")); err != nil {
						t.Error(err)
					}
				}
			})
		}
		sending.Wait()
		n.raft.AwaitDispatch()
		for _, delivered := range []int64{0, part - 1, part, part + 1, all - 1, all} {
			n.raft.Tables.AdvanceDelay(1, delivered)
			if got := n.Retries.Waiting()["g"]; got != all-delivered {
				t.Errorf("after %d deliveries, %d retries wait, want %d", delivered, got, all-delivered)
			}
		}
	})
}
