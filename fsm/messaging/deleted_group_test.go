package messaging_test

import (
	"sync"
	"testing"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/scripts/testkit"
)

// A request can outlast its consumer, for example if a follower has forwarded it.
func TestWaitingRequestDoesNotCreateItsDeletedGroupAgain(t *testing.T) {
	for name, c := range map[string]struct {
		wait func(*node) error
		want error
	}{
		"receive": {func(n *node) error {
			b, err := n.Pop.Receive(n.t.Context(), receiveOf("g"))
			if err == nil {
				b.Release()
			}
			return err
		}, messaging.ErrNoGroup},
		"notification": {func(n *node) error {
			_, err := n.Pop.Notify(n.t.Context(), receiveOf("g"))
			return err
		}, messaging.ErrNoGroup},
		"pull": {func(n *node) error {
			r := n.read(0, patience)
			defer r.Reset()
			return <-r.done
		}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				n := popNode(t)
				exists := func() bool {
					time.Sleep(5 * time.Second)
					_, ok := n.raft.Tables.Group("g")
					return ok || n.raft.Tables.HasOffsets("g", "T")
				}
				ended := make(chan error, 1)
				n.raft.Paused.Store(true) // A slow creation does not end the request.
				go func() { ended <- c.wait(n) }()
				time.Sleep(2 * time.Second)
				n.raft.Paused.Store(false)
				if !exists() || len(ended) > 0 {
					t.Fatal("the request has not created its consumer group, or does not wait")
				}
				n.change(command.GroupDelete{Group: "g", RemoveOffsets: true})
				n.put("T", "", "late")
				if exists() {
					t.Error("the consumer group or its offsets are back")
				}
				is(t, <-ended, c.want)
				n.receive(receiveOf("g"), "late")
				if !exists() {
					t.Error("a new request has not created the consumer group")
				}
			})
		})
	}
}

func TestReceiveStoresNoOffsetsForAGroupThatIsDeletedAfterItsCheck(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := popNode(t)
		n.put("T", "", "first")
		n.receive(receiveOf("g"), "first")
		req := receiveOf("g")
		req.Check = sync.OnceValue(func() error { // It runs after the check that the consumer group exists.
			n.change(command.GroupDelete{Group: "g", RemoveOffsets: true})
			return nil
		})
		b, err := n.Pop.Receive(t.Context(), req)
		if err == nil {
			b.Release()
		}
		if n.raft.Tables.HasOffsets("g", "T") {
			t.Error("the deleted consumer group has offsets again")
		}
		is(t, err, messaging.ErrNoGroup)
		n.receive(receiveOf("g"), "first")
	})
}
