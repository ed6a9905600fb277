package messaging_test

import (
	"slices"
	"testing"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/scripts/testkit"
)

func TestARetryCountsAsOwnUntilItCanBeRead(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n, req := popNode(t), receiveOf("g")
		b := n.useBucket()
		n.change(command.GroupPut{Group: command.DefaultGroup("g_T")})
		req.Invisible = time.Second
		n.put("T", "", "a")
		n.receive(req, "a")
		time.Sleep(time.Minute)
		n.put(sharedRetries, "RETRY_TOPIC=U", "b")
		n.put(sharedRetries, "RETRY_TOPIC=U", "c")
		b.away.Store(true)
		n.wantTopicLag("g_T", sharedRetries, 3)
		b.away.Store(false)
		n.wantTopicLag("g_T", sharedRetries, 2)
		n.wantTopicLag("g", sharedRetries, 1)
	})
}

// A topic that is tiered only from behind the last counted retry on is a later topic with the same name.
func TestCountedRetriesAreReadAgainOnlyIfTheyPrecedeTheTieredTopic(t *testing.T) {
	for distance, lag := range map[int64]int64{-1: 1, 0: 1, 1: 2} {
		testkit.Bubble(t, func(t *testing.T) {
			n, req := popNode(t), receiveOf("g")
			b := n.useBucket()
			n.change(command.GroupPut{Group: command.DefaultGroup("g_T")})
			req.Invisible = time.Second
			n.put("T", "", "a")
			n.receive(req, "a")
			time.Sleep(time.Minute)
			since := n.put(sharedRetries, "RETRY_TOPIC=U", "b").PhyOffset + distance
			n.wantTopicLag("g_T", sharedRetries, 1)

			n.offload(sharedRetries, since, 2)
			b.away.Store(true)
			n.wantTopicLag("g_T", sharedRetries, lag)
			b.away.Store(false)
			n.wantTopicLag("g_T", sharedRetries, 1)
		})
	}
}

const sharedRetries = "%RETRY%g_T"

// foreignNode has retries of the group g_T in the topic that the group g uses for the retries of T.
func foreignNode(t *testing.T, retries int) (*node, *bucket) {
	n := popNode(t)
	b := n.useBucket()
	n.change(command.GroupPut{Group: command.DefaultGroup("g_T")})
	n.change(command.TopicPut{Topic: messaging.NewTopic(sharedRetries, 1)})
	n.putMany(retries, sharedRetries, "RETRY_TOPIC=U")
	return n, b
}

func (n *node) wantForeign(from, to int64, want ...command.Stretch) {
	n.t.Helper()
	if got := n.Retries.Foreign("g", sharedRetries, 0, from, to); !slices.Equal(got, want) {
		n.t.Fatalf("the foreign retries from %d to %d are %v, want %v", from, to, got, want)
	}
}

func TestForeignRetriesAreCountedBeyondAHole(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n, _ := foreignNode(t, 6)
		n.offload(sharedRetries, 0, 5)
		n.loseTiered(sharedRetries, 2, 4)
		n.wantForeign(0, 10, command.Stretch{To: 2}, command.Stretch{From: 4, To: 6})
	})
}

func TestForeignRetriesAreReadOnceAndCountUntilTheyExpire(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n, b := foreignNode(t, 3)
		n.wantForeign(0, 3, command.Stretch{To: 3})
		n.putMany(1, sharedRetries, "RETRY_TOPIC=U")
		n.wantForeign(3, 4, command.Stretch{From: 3, To: 4})
		b.away.Store(true)
		n.wantForeign(0, 4, command.Stretch{To: 4})
		n.expire(sharedRetries, 2)
		n.wantForeign(0, 4, command.Stretch{From: 2, To: 4})
	})
}
