package tier

import (
	"math"
	"testing"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/fsm/retention"
)

func TestTheSizeOfATopicFallsWhenMessagesExpire(t *testing.T) {
	withNode(t, 32<<20, func(t *testing.T, n *node) {
		n.topic("T", 1, "")
		n.send("T", 0, 100) // These expire in the log, so the tiered part does not begin at offset 0.
		n.usedPercent.Store(10)
		time.Sleep(3 * reserved)
		n.topic("T", 1, "keep.unread=true")
		n.send("T", 0, 300)
		time.Sleep(3 * reserved)
		sizes, each := NewSizes(n.source), int64(len(n.sent[queueName{"T", 0}][0]))
		want := func(messages int64) {
			t.Helper()
			var got Size
			n.must(n.await(func() (err error) {
				got, err = sizes.Of("T")
				return err
			}))
			if got.Messages != messages || got.Bytes < messages*each-1 || got.Bytes > messages*each {
				t.Errorf("%+v, want %d messages of %d bytes", got, messages, each)
			}
		}
		want(300)
		n.commit("T", 330)
		time.Sleep(reserved)
		want(70)
		sizes = NewSizes(n.source) // as after a restart
		want(70)
		n.commit("T", 400)
		time.Sleep(reserved)
		want(0)
	})
}

func TestTheOutlookAndThePreviewExpectNoDeletion(t *testing.T) {
	withNode(t, 32<<20, func(t *testing.T, n *node) {
		n.topic("T", 1, "keep.unread=true")
		n.topic("plain", 1, "")
		time.Sleep(2 * time.Second)
		for _, topic := range []string{"T", "plain"} {
			n.commit(topic, 0)
			n.send(topic, 0, 100)
		}
		n.usedPercent.Store(74)
		time.Sleep(30 * time.Second)
		p, err := n.loop.Preview(retention.Limits{FileReservedTime: time.Second, MaxUsedRatio: 75, Tiered: true})
		if err != nil || len(p.Unread) != 1 || p.Unread[0].Topic != "plain" {
			t.Errorf("the preview is %+v, %v", p, err)
		}
		o := n.loop.Watch.Outlook()
		if o.Deletes || o.LimitPercent != 90 || !math.IsInf(o.Seconds, 1) || math.IsInf(o.WithoutBucket, 1) {
			t.Errorf("below the ratio for offloading: %+v", o)
		}
		n.bucket.away.Store(true)
		n.usedPercent.Store(87)
		time.Sleep(2 * time.Minute)
		o = n.loop.Watch.Outlook()
		if o.Pressure != retention.Filling || o.Seconds != o.WithoutBucket || o.AtRisk != nil {
			t.Errorf("without the bucket: %+v", o)
		}
	})
}

func TestMessagesInHolesAreNotCounted(t *testing.T) {
	q := metadata.TieredQueue{First: 2, End: 11, Holes: command.Stretches{{From: 4, To: 6}, {From: 9, To: 11}}}
	for offset, want := range []int64{5, 5, 5, 4, 3, 3, 3, 2, 1, 0, 0, 0, 0} {
		if got := MessagesFrom(q, int64(offset)); got != want {
			t.Errorf("there are %d messages from offset %d on, want %d", got, offset, want)
		}
	}
}
