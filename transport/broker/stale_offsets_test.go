package broker

import (
	"slices"
	"strings"
	"testing"
	"time"

	"raftmq/fsm/metadata"
	"raftmq/scripts/testkit"
	"raftmq/transport/remoting"
)

// restoredNode was restored with one message in queue 0 of T, and has stored three more since.
func restoredNode(t *testing.T) (*node, *oldMessages) {
	n, source := nodeWithOldMessages(t)
	_, end := n.store.LogRange()
	must(n.svc.Commit(t.Context(), metadata.RollbackAt(end)))
	for range 3 {
		want(t, n.dial().send("T", 0, "", []byte("x")), 0)
	}
	n.waitReadable("T", 0, 4)
	return n, source
}

// pullIsSentTo checks that a pull at offset 3 gets no messages, and where its consumer continues.
func (c *conn) pullIsSentTo(next string, flags, code int32) {
	c.t.Helper()
	fields := pullFields("g", "T", 0, 3, flagCarried|flags, 0, "commitOffset", "3")
	resp := want(c.t, c.call(remoting.RequestPullMessage, nil, fields...), code)
	got := []string{resp.GetString("nextBeginOffset"), resp.GetString("minOffset"), resp.GetString("maxOffset")}
	if expected := []string{next, "0", "4"}; !slices.Equal(got, expected) || len(resp.Body) > 0 {
		c.t.Errorf("the pull gets %d bytes and the offsets %v, want none and %v", len(resp.Body), got, expected)
	}
}

func TestAStaleOffsetIsNeitherServedNorStoredWhileTheBucketIsAway(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n, source := restoredNode(t)
		c := n.consumer("a@1", "g", "T", nil)
		commit := strings.Fields("consumerGroup g topic T queueId 0 commitOffset 3")
		source.away.Store(true)
		c.pullIsSentTo("3", remoting.PullFlagCommitOffset, remoting.ResponsePullRetryImmediately)
		want(t, c.call(remoting.RequestUpdateConsumerOffset, nil, commit...), remoting.ResponseSystemBusy)
		time.Sleep(time.Second)
		if offset, ok := n.tables.ConsumerOffset("g", "T", 0); ok {
			t.Fatalf("the offset %d is stored without a verdict", offset)
		}
		source.away.Store(false)
		c.pullIsSentTo("1", remoting.PullFlagCommitOffset, remoting.ResponsePullOffsetMoved)
		time.Sleep(time.Second)
		if offset, _ := n.tables.ConsumerOffset("g", "T", 0); offset != 1 {
			t.Errorf("the stored offset is %d, want 1", offset)
		}
	})
}

func TestAStoredOffsetDoesNotVouchForABroadcaster(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n, _ := restoredNode(t)
		commitOffsets(n, "g", "T", 3)
		c := n.dial()
		beat := strings.Replace(string(heartbeatBody("a@1", "g", "T")), "CLUSTERING", "BROADCASTING", 1)
		want(t, c.call(remoting.RequestHeartBeat, []byte(beat)), 0)
		c.pullIsSentTo("1", 0, remoting.ResponsePullRetryImmediately)
	})
}
