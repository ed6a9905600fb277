package messaging_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/raftnode"
	"raftmq/scripts/testkit"
)

func (n *node) wantTopicLag(group, topic string, want int64) {
	n.t.Helper()
	synctest.Wait()
	lag, err := n.CurrentTopicLag(n.t.Context(), group, topic)
	is(n.t, err, nil)
	equal(n.t, "the lag of "+group+" in "+topic, lag, want)
}

func TestTheLagOfATopicCountsAllQueuesAndThePulledRetries(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := popNode(t)
		n.wantTopicLag("g", "T", 0)
		for _, queueID := range []int32{0, 0, 0, 3, 3} {
			m := message("T", "", "a")
			m.Message.QueueID = queueID
			is(t, n.send(m), nil)
		}
		n.wantTopicLag("g", "T", 5)
		n.read(0, 0).ends(messaging.Found, 3, "a", "a", "a")
		n.setOffset("T", 2)
		n.wantTopicLag("g", "T", 3)
		n.change(command.TopicPut{Topic: messaging.NewTopic("%RETRY%g", 1)})
		n.put("%RETRY%g", "RETRY_TOPIC=T", "due")
		n.put("%RETRY%g", "RETRY_TOPIC=T,DELAY=3", "not due")
		n.wantTopicLag("g", "T", 4)
		n.wantTopicLag("g", "%RETRY%g", 1)
		n.wantTopicLag("other", "T", 5)
		n.setOffset("%RETRY%g", 1)
		n.wantTopicLag("g", "T", 3)
	})
}

func TestAReceivedMessageCountsOnceInTheLagOfItsTopic(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n, req := popNode(t), receiveOf("g")
		req.Invisible = time.Second
		n.put("T", "", "a")
		n.receive(req, "a")
		n.wantTopicLag("g", "T", 1)
		time.Sleep(time.Minute)
		n.wantTopicLag("g", "%RETRY%g_T", 1)
		n.wantTopicLag("g", "T", 1)
	})
}

func TestOnlyAConfirmedLeaderTellsTheLagOfATopic(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := popNode(t)
		n.put("T", "", "a")
		n.raft.Stale.Store(true)
		_, err := n.CurrentTopicLag(t.Context(), "g", "T")
		is(t, err, messaging.ErrNotLeader)
		n.raft.OnConfirm.Store(new(func(context.Context) error { return nil }))
		n.wantTopicLag("g", "T", 1)
	})
}

func TestACertainLeaderTellsTheLagWithoutAskingItsPeers(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := popNode(t)
		n.put("T", "", "a")
		n.raft.OnConfirm.Store(new(func(context.Context) error { return raftnode.ErrNotLeader }))
		n.wantTopicLag("g", "T", 1)
	})
}
