package rollback

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
)

// withLostMessages returns a queue that ends at 100, and a lite pull consumer that was moved back from 40 to 10 an hour
// ago. Its application still works on lost messages.
func withLostMessages(t *testing.T) (*world, Consumer) {
	w, lite := newWorld(t), connect("")
	w.restore()
	w.storeOffset(10)
	w.expectRead(lite, 40, 10)
	w.expectRead(lite, 10, 10)
	w.pass(time.Hour)
	return w, lite
}

func (w *world) storeOffset(offset int64) {
	offsets := []command.ConsumerOffset{{Group: "g", Topic: "t", Offset: offset}}
	w.must(w.commit(w.t.Context(), command.OffsetsCommit{Offsets: offsets}))
}

func (w *world) expectRefused(c Consumer, offsets ...int64) {
	w.t.Helper()
	for _, offset := range offsets {
		if _, stale := w.Commit(c, offset); !stale {
			w.t.Errorf("the commit of %d is accepted, and can skip new messages", offset)
		}
	}
}

func (w *world) expectAccepted(c Consumer, offsets ...int64) {
	w.t.Helper()
	for _, offset := range offsets {
		if _, stale := w.Commit(c, offset); stale {
			w.t.Errorf("the commit of %d is refused", offset)
		}
	}
}

// A filter makes 55 the first message that the consumer has fetched above its stale pull.
func TestALitePullConsumerCommitsOnceItHasAdvancedAboveItsStalePull(t *testing.T) {
	w, lite := withLostMessages(t)
	w.expectRead(lite, 55, 55)
	w.expectRefused(lite, 30, 35, 15, 39, 40, 55, 55, 500, 55)
	w.expectAccepted(lite, 56, 40, 20)
}

func TestALitePullConsumerCommitsTheEndOfAQueueAboveItsStalePull(t *testing.T) {
	w, lite := withLostMessages(t)
	w.end = 40
	w.expectRead(lite, 40, 40)
	w.expectRefused(lite, 40, 40)
	w.end = 41
	w.expectRefused(lite, 41) // A follower may have served a message that the leader has yet to apply.
	w.expectRead(lite, 41, 41)
	w.expectAccepted(lite, 41)
}

func TestAPushConsumerWithLostMessagesFinishesThemInAnyOrder(t *testing.T) {
	w, _ := withLostMessages(t)
	push := pushing("")
	w.expectRead(push, 100, 100)
	w.expectRefused(push, 50, 60, 100)
}

func TestAPullWithoutACommitAfterACommitIsNotThatOfAPushConsumer(t *testing.T) {
	w, _ := withLostMessages(t)
	silent := connect("")
	silent.Sender, silent.MayBePush = PlainPull, true
	w.expectRead(silent, 10, 10)
	w.expectRead(silent, 20, 20)
	w.expectRefused(silent, 20)
	w.expectRead(silent, 20, 20)
	w.expectAccepted(silent, 20)
}

func TestANewConnectionInheritsTheBufferUntilTheConsumerGroupHasPassedIt(t *testing.T) {
	for name, pulls := range map[string]bool{"it pulls first": true, "it is paused": false} {
		t.Run(name, func(t *testing.T) {
			w, _ := withLostMessages(t)
			w.elect(false)
			lite := connect("")
			if pulls {
				w.expectRead(lite, 70, 70)
			}
			w.storeOffset(39)
			w.expectRefused(lite, 55, 55)
			w.storeOffset(40)
			w.expectAccepted(lite, 55)
			w.expectAccepted(connect(""), 55)
		})
	}
}

func TestAConsumerThatBeginsAtItsStoredOffsetInheritsNoBuffer(t *testing.T) {
	w, lite := withLostMessages(t)
	restarted := connect("")
	w.AskedForStored(restarted)
	w.expectRead(restarted, 10, 10)
	w.expectAccepted(restarted, 15)

	push := pushing("")
	w.AskedForStored(push)
	if _, stale := w.Pull(push, 10, 10); stale {
		t.Error("a new push consumer must drop its queue")
	}

	paused := connect("")
	w.AskedForStored(paused)
	w.expectAccepted(paused, 10)
	w.expectRead(paused, 10, 10)
	w.expectAccepted(paused, 15)

	// The application of a running consumer asks for the stored offset.
	w.AskedForStored(lite)
	w.expectRead(lite, 10, 10)
	w.expectRefused(lite, 35)
	reconnected := connect("")
	w.AskedForStored(reconnected)
	w.expectRead(reconnected, 70, 70)
	w.expectRead(reconnected, 10, 10)
	w.expectRefused(reconnected, 35)
	committing := connect("")
	w.AskedForStored(committing)
	w.expectRefused(committing, 30)
	w.expectRead(committing, 10, 10)
	w.expectRefused(committing, 35)
}

func TestAConsumerIsMovedBackOnlyOnceItsBufferIsRecorded(t *testing.T) {
	w, lite := newWorld(t), connect("")
	w.restore()
	w.cfg.Commit = func(context.Context, ...command.Change) error { return errors.New("this node does not lead") }
	w.expectRead(lite, 40, Undecided)
	w.expectRead(connect("192.0.2.1"), 40, 10) // A broadcasting consumer commits nothing.

	w.elect(false)
	w.expectRead(connect(""), 40, 10)
	w.elect(false)
	w.expectRead(lite, 10, 10)
	w.expectRefused(lite, 20, 30)
}

func TestTheBufferOutlivesASecondRollback(t *testing.T) {
	w, _ := withLostMessages(t)
	w.end = 12
	w.restore()
	lite := connect("")
	w.expectRead(lite, 20, 10)
	w.expectRead(lite, 10, 10)
	w.expectRefused(lite, 25, 30)
	w.must(w.End(t.Context()))
	if keys := w.tables.KVNamespace(metadata.RemovedNamespace); keys != nil {
		t.Errorf("the tables keep %q", keys)
	}
}

func TestAConsumerIsReportedAndKeepsTheMarkWhileItMayHaveLostMessages(t *testing.T) {
	w, lite := withLostMessages(t)
	expectHeld := func(want ...HeldBack) {
		t.Helper()
		if got := w.HeldBack(); !slices.Equal(got, want) {
			t.Errorf("held back: %+v, want %+v", got, want)
		}
	}
	expectMark := func(want bool) {
		t.Helper()
		if _, marked := w.Position(); marked != want {
			t.Errorf("marked: %t, want %t", marked, want)
		}
	}
	held := HeldBack{Group: "g", Topic: "t", StalePull: 40}
	expectHeld(held) // Its application is blocked, so it has committed nothing yet.
	other := connect("")
	w.expectRefused(other, 30)
	w.low = 11
	w.pass(2 * ReturnTime)
	expectHeld(held)

	w.Closed(lite.Conn)
	w.Closed(other.Conn)
	follower := connect("")
	follower.Forwarded = true
	w.expectRefused(follower, 55)
	broadcaster := connect("192.0.2.1")
	w.expectRead(broadcaster, 40, 11)
	w.expectRead(broadcaster, 11, 11)
	expectHeld()
	w.pass(ReturnTime - time.Second)
	expectMark(true)

	w.expectRefused(lite, 35)
	expectHeld(held)
	w.storeOffset(40) // Another member has taken the queue.
	expectHeld()
	w.pass(time.Second)
	expectMark(false)
}

// The consumer group has returned long enough ago for its offsets to be trusted, but this member's move is recent.
func TestTheBufferOfAMemberOutlastsTheReturnOfItsConsumerGroup(t *testing.T) {
	w, lite := newWorld(t), connect("")
	w.restore()
	w.expectRead(connect(""), 10, 10)
	w.pass(ReturnTime - time.Minute)
	w.expectRead(lite, 40, 10)
	w.expectRead(lite, 10, 10)
	w.pass(2 * time.Minute)
	if _, stale := w.Commit(lite, 41); !stale {
		t.Error("the commit can skip new messages")
	}
}

// The application of a plain pull consumer has consumed all that it has when it pulls again.
func TestAPlainPullConsumerCommitsTheOffsetOfItsLatestPull(t *testing.T) {
	for _, mayBePush := range []bool{false, true} {
		w, c := newWorld(t), connect("")
		c.Sender, c.MayBePush = PlainPull, mayBePush
		w.restore()
		w.expectRead(c, 40, 10)
		w.expectRead(c, 10, 10)
		w.expectRead(c, 38, 38)
		if _, stale := w.Commit(c, 38); stale != mayBePush {
			t.Errorf("the commit is stale: %t, for a consumer that may be a push consumer: %t", stale, mayBePush)
		}
	}
}

func TestAToolDoesNotInheritTheBufferOfAMember(t *testing.T) {
	w, lite, tool := newWorld(t), connect(""), connect("")
	w.restore()
	w.expectRead(lite, 40, 10)
	w.pass(time.Second)
	tool.Sender, tool.MayBePush = PlainPull, true
	w.expectRead(tool, 10, 10)
	tool.Sender, tool.MayBePush, tool.ByOperator = Tool, false, true
	if _, stale := w.Commit(tool, 14); stale {
		t.Error("the commit is refused")
	}
}

func TestAPushConsumerDropsItsQueueOnlyIfACacheCanHoldLostMessages(t *testing.T) {
	for firstCommit, wantDrop := range map[int64]bool{-1: true, 40: false} {
		w, successor := newWorld(t), pushing("")
		w.restore()
		w.Pull(pushing(""), 40, firstCommit)
		w.pass(time.Second)
		key := w.tables.KVNamespace(metadata.RemovedNamespace)["rollback return g t 0 caches"]
		if wantDrop && key != "1000 40" {
			t.Errorf("the stored form has changed: %q", key)
		}
		if resume, stale := w.Pull(successor, 10, 10); stale != wantDrop || stale && resume != 10 {
			t.Errorf("after the commit %d, a new connection is moved: %t, to %d", firstCommit, stale, resume)
		}
		if _, stale := w.Pull(successor, 10, 10); stale {
			t.Errorf("after the commit %d, a new connection cannot begin", firstCommit)
		}
		if resume, stale := w.Pull(successor, 20, 500); !stale || resume != 10 {
			t.Errorf("a commit beyond the end is stale: %t, and the consumer continues at %d", stale, resume)
		}
	}
}

func TestTheBufferOutlivesTheConnection(t *testing.T) {
	w, lite := newWorld(t), connect("")
	w.restore()
	w.expectRead(lite, 40, 10)
	w.expectRead(lite, 10, 10)
	w.pass(time.Second)
	w.elect(false)
	lite = connect("")
	w.expectRead(lite, 15, 10)
	w.expectRead(lite, 10, 10)
	if _, stale := w.Commit(lite, 35); !stale {
		t.Error("the commit skips new messages")
	}
}

// The new connection begins at a valid offset, or at a stale offset below that of the first connection.
func TestANewConnectionInheritsTheHighestStalePull(t *testing.T) {
	for _, firstPull := range []int64{10, 15} {
		w, plain := newWorld(t), connect("")
		w.restore()
		w.expectRead(connect(""), 40, 10)
		w.pass(time.Second)
		plain.Sender = PlainPull
		w.expectRead(plain, firstPull, 10)
		w.expectRead(plain, 10, 10)
		if _, stale := w.Commit(plain, 35); !stale {
			t.Errorf("after a first pull at %d, the commit skips new messages", firstPull)
		}
	}
}

func TestAForwardedCommitCountsOnceTheConsumerGroupHasPassedTheBuffer(t *testing.T) {
	w, _ := withLostMessages(t)
	follower := connect("")
	follower.Forwarded = true
	w.expectRefused(follower, 55)
	w.storeOffset(40)
	w.expectAccepted(follower, 55)
}

// The names in a query are not checked, so they must not fill the memory.
func TestAQueryIsNotKeptWithoutABuffer(t *testing.T) {
	w, _ := withLostMessages(t)
	c := connect("")
	c.Topic = []byte("another")
	w.AskedForStored(c)
	if conn := w.conns[c.Conn]; conn != nil && len(conn.queries) > 0 {
		t.Errorf("the connection keeps %v", conn.queries)
	}
}

func TestAConsumerIsReportedAmongTheCleanQueuesOfItsConnection(t *testing.T) {
	w, lite := withLostMessages(t)
	for id := range int32(50) {
		lite.QueueID = id + 1
		w.expectRead(lite, 10, 10)
	}
	for range 10 { // The order of a map changes.
		if got := w.HeldBack(); len(got) != 1 {
			t.Fatalf("held back: %+v", got)
		}
	}
}
