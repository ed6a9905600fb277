package messaging_test

import (
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"raftmq/fsm/messaging"
	"raftmq/scripts/testkit"
)

// fromDisk makes a read of one message as slow as one from a disk. If gate is not nil, the read waits for it too.
func fromDisk(gate <-chan struct{}) func(*messaging.Read) {
	return func(r *messaging.Read) {
		r.Max = 1
		r.Filter.Tags = func(int64) bool {
			if gate != nil {
				<-gate
			}
			time.Sleep(time.Millisecond)
			return true
		}
	}
}

// backlogNode has a backlog at offset 0 and a new message at offset 1, and has just read the backlog slowly. Its clock
// moves only by hand.
func backlogNode(t *testing.T, pace bool) (n *node, clock *atomic.Int64) {
	start, clock := time.Now(), new(atomic.Int64)
	n = newNode(t, func(c *messaging.Config) {
		c.PaceBacklogReads, c.BacklogBytes = pace, 1000
		c.Now = func() time.Time { return start.Add(time.Duration(clock.Load())) }
	})
	n.fill("old")
	between := message("T", "", strings.Repeat("x", 1000))
	between.Message.QueueID = 1
	is(t, n.send(between), nil)
	n.fill("new")
	n.read(0, 0, fromDisk(nil)).ends(messaging.Found, 1, "old")
	return n, clock
}

// paces reads the backlog slowly, and reports whether a worker has served the read.
func (n *node) paces() bool {
	n.t.Helper()
	before := n.Stats().PacedPulls
	n.read(0, 0, fromDisk(nil)).ends(messaging.Found, 1, "old")
	return n.Stats().PacedPulls > before
}

func TestBacklogReadsWaitForAWorkerAndOthersDoNot(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n, _ := backlogNode(t, true)
		gate, topic := make(chan struct{}), []byte("T")
		var reads []*reading
		for range runtime.GOMAXPROCS(0) + 1 { // The disk hangs, and the caller, a connection's reader, continues.
			reads = append(reads, n.read(0, 0, fromDisk(gate), func(r *messaging.Read) { r.Topic = topic }))
		}
		topic[0] = '?' // The connection uses its buffer again.
		n.read(1, 0).ends(messaging.Found, 2, "new")
		close(gate)
		for _, r := range reads {
			r.ends(messaging.Found, 1, "old")
		}
	})
}

func TestBacklogReadsArePacedOnlyBesideSends(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n, clock := backlogNode(t, true)
		if !n.paces() {
			t.Fatal("a slow read beside sends has not begun the pacing")
		}
		clock.Add(int64(time.Second))
		for range 2 { // The first one is slow, and must not begin the pacing.
			if n.paces() {
				t.Fatal("reads are paced although nothing is stored")
			}
		}
		if n.fill("next"); n.paces() || !n.paces() {
			t.Fatal("the first slow read after a send has not begun the pacing again")
		}
		if off, _ := backlogNode(t, false); off.paces() {
			t.Fatal("reads are paced although that is turned off")
		}
	})
}

func TestBacklogReadsThatFallBehindAreNotPaced(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n, clock := backlogNode(t, true)
		gate := make(chan struct{})
		r := n.read(0, 0, fromDisk(gate))
		n.fill(strings.Repeat("x", 2000)) // The log grows by more than the read advances.
		close(gate)
		if r.ends(messaging.Found, 1, "old"); n.paces() {
			t.Fatal("a consumer that cannot catch up is paced")
		}
		clock.Add(int64(5 * time.Second))
		if n.fill("next"); n.paces() || !n.paces() {
			t.Fatal("the pacing has not begun again")
		}
	})
}

// TestEachBacklogReadIsAnswered: beyond the limit reads are served at once, and those that wait can be released.
func TestEachBacklogReadIsAnswered(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n, _ := backlogNode(t, true)
		gate := make(chan struct{})
		var reads []*reading
		for range max(runtime.GOMAXPROCS(0)/2, 1) { // one for each worker
			reads = append(reads, n.read(0, 0, fromDisk(gate)))
		}
		for len(reads) < 100_000 && len(reads[len(reads)-1].done) == 0 {
			reads = append(reads, n.read(0, 0))
		}
		if last := reads[len(reads)-1]; len(last.done) == 0 {
			t.Fatalf("%d reads wait", len(reads))
		}
		n.ReleaseReads()
		eventually(t, "the last read that waited has ended", func() bool { return len(reads[len(reads)-2].done) > 0 })
		close(gate)
		n.Close()
		for _, r := range append(reads, n.read(0, 0)) {
			if is(t, <-r.done, nil); r.Outcome != messaging.Found && (r.Outcome != messaging.Released || r.Next != 0) {
				t.Fatalf("outcome %d, next %d", r.Outcome, r.Next)
			}
			r.Result.Release()
		}
	})
}

func TestBacklogReadsHaveAWorkerOnOneProcessor(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	testkit.Bubble(t, func(t *testing.T) {
		n, _ := backlogNode(t, true)
		if !n.paces() {
			t.Error("no worker has served the read")
		}
	})
}
