package messaging_test

import (
	"math"
	"slices"
	"testing"

	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/queues"
	"raftmq/scripts/testkit"
)

// tieredRetryNode has retries of the group g, all but the last of them in the bucket. Its log does not begin at 0.
func tieredRetryNode(t *testing.T, retries int) (*node, *bucket) {
	n := newSmallNode(t)
	b := n.useBucket()
	n.fillSegment("U")
	n.deleteFirstSegment()
	n.change(command.GroupPut{Group: command.DefaultGroup("g")})
	n.change(command.TopicPut{Topic: messaging.NewTopic("%RETRY%g", 1)})
	n.putMany(retries, "%RETRY%g", "RETRY_TOPIC=T")
	n.offload("%RETRY%g", 0, int64(retries)-1)
	return n, b
}

// wantRetries compares the queue offsets of the retries between two physical offsets, and returns the scan's error.
func (n *node) wantRetries(from, below int64, want ...int64) error {
	n.t.Helper()
	var got []int64
	err := n.Retries.Each(from, below, func(r messaging.Retry) { got = append(got, r.Offset) })
	if !slices.Equal(got, want) {
		n.t.Fatalf("the scan has visited the offsets %v, want %v; its error is %v", got, want, err)
	}
	return err
}

func TestUnconsumedTieredRetriesAreDownloadedOnce(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n, b := tieredRetryNode(t, 5)
		third := n.stored("%RETRY%g", 0, 2).PhyOffset
		b.downloads.Store(0)
		n.setOffset("%RETRY%g", 1)
		is(t, n.wantRetries(0, math.MaxInt64, 1, 2, 3, 4), nil)
		is(t, n.wantRetries(0, third, 1), nil)
		n.setOffset("%RETRY%g", 2)
		is(t, n.wantRetries(0, math.MaxInt64, 2, 3, 4), nil)
		equal(t, "the downloads", b.downloads.Load(), 3)

		n.setOffset("%RETRY%g", 0)
		is(t, n.wantRetries(0, math.MaxInt64, 0, 1, 2, 3, 4), nil)
		n.loseTiered("%RETRY%g", 1, 3)
		is(t, n.wantRetries(0, math.MaxInt64, 0, 3, 4), nil)
	})
}

func TestOnlyAScanBelowTheLogNeedsTheBucket(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n, b := tieredRetryNode(t, 3)
		b.awayBelow.Store(2)
		low, _ := n.raft.Store.LogRange()
		is(t, n.wantRetries(low, math.MaxInt64, 2), nil)
		is(t, n.wantRetries(low-1, math.MaxInt64, 2), queues.ErrFetching)
	})
}

func TestOneScanVisitsMoreTieredRetriesThanOneReadReturns(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		all := make([]int64, 1100)
		for i := range all {
			all[i] = int64(i)
		}
		n, _ := tieredRetryNode(t, len(all))
		is(t, n.wantRetries(0, math.MaxInt64, all...), nil)
	})
}
