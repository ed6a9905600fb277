package broker

import (
	"slices"
	"testing"

	"raftmq/fsm/command"
	"raftmq/fsm/raftnode"
	"raftmq/transport/remoting"
)

// TestLockRequests: the answer names the queues as the request did. fsm/messaging tests the rules.
func TestLockRequests(t *testing.T) {
	const lock, unlock = remoting.RequestLockBatchMQ, remoting.RequestUnlockBatchMQ
	n := newNode(t)
	must(n.tables.RaiseLevel(command.Raise{Level: 2}))
	c := n.dial()
	here := remoting.MessageQueue{BrokerName: testBroker, Topic: "T", QueueID: 3}
	there := remoting.MessageQueue{BrokerName: "other", Topic: "T", QueueID: 3}
	body := func(client string, queues ...remoting.MessageQueue) []byte {
		return (&remoting.LockBatchRequest{ClientID: client, ConsumerGroup: "g", MQSet: queues}).Encode()
	}
	gets := func(client string, owned ...remoting.MessageQueue) {
		t.Helper()
		var out remoting.LockBatchResponse
		must(out.Decode(want(t, c.call(lock, body(client, here, there)), 0).Body))
		if !slices.Equal(out.LockOKMQSet, owned) {
			t.Errorf("%s owns %v, want %v", client, out.LockOKMQSet, owned)
		}
	}
	gets("a", here, there)
	gets("b")
	here.BrokerName = testBroker + "-substitute" // That is the same queue.
	gets("b")
	gets("a", here, there)
	want(t, c.call(unlock, body("a", here)), 0)
	gets("b", here)
	want(t, c.call(lock, nil), remoting.ResponseSystemError)
	n.raft.Lose.Store(errPointer(raftnode.ErrLeadershipLost))
	want(t, c.call(lock, body("b", here)), remoting.ResponseServiceNotAvailable)
	n.raft.Refuse.Store(errPointer(raftnode.ErrBusy))
	want(t, c.call(unlock, body("b", here)), remoting.ResponseSystemBusy)
}
