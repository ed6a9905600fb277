package messaging_test

import (
	"testing"
	"testing/synctest"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
)

func TestAResetAwaitsUnheardMembersOnlyJustAfterARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := popNode(t)
		n.put("T", "", "a")
		wantAwaited := func(group string, want bool) {
			t.Helper()
			n.change(command.GroupPut{Group: command.DefaultGroup(group)})
			moveIn := func(queueID int32) messaging.Move {
				return messaging.Move{Group: group, Offsets: messaging.Offsets{"T": {queueID: 0}}}
			}
			is(t, n.Offsets.Reset(t.Context(), moveIn(0)), nil)
			is(t, n.Offsets.ExpectReset(t.Context(), moveIn(1)), nil)
			for queueID := range int32(2) {
				if got := n.Resets.AwaitsMembers([]byte(group), []byte("T"), queueID); got != want {
					t.Errorf("the reset of %s in queue %d awaits members: %t, want %t", group, queueID, got, want)
				}
			}
		}
		wantAwaited("first-start", false)
		n.Close()
		n.Service = n.raft.Service()
		time.Sleep(messaging.AnnounceTime - time.Second)
		wantAwaited("before-heartbeats", true)
		time.Sleep(time.Second)
		wantAwaited("after-heartbeats", false)
	})
}
