package tier

import (
	"errors"
	"math"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/fsm/queues"
	"raftmq/fsm/retention"

	"github.com/hashicorp/go-hclog"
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

// The tables can change between any two statements of a measurement, so the test replaces them thousands of times.
func TestAMeasurementIsRightOrFailsWhileSnapshotsReplaceTheTables(t *testing.T) {
	withNode(t, 32<<20, func(t *testing.T, n *node) {
		n.topic("T", 1, "keep.unread=true")
		withoutSegments, err := n.Tables.Export()
		n.must(err)
		n.send("T", 0, 300)
		time.Sleep(3 * reserved)
		withSegments, err := n.Tables.Export()
		n.must(err)

		tables := metadata.New()
		n.must(tables.Import(withSegments))
		source := NewSource(SourceConfig{
			Store:      n.Store,
			Tables:     tables,
			Bucket:     n.bucket,
			CacheBytes: 32 << 20,
			Logger:     hclog.NewNullLogger(),
		})
		defer source.Stop()
		sizes, life := NewSizes(source), lifeIn(tables.Tier(), "T", 0)
		want, err := sizes.bytesBefore(t.Context(), life, 100)
		n.must(err)

		var finished atomic.Bool
		go func() {
			defer finished.Store(true)
			for range 2000 {
				if err := errors.Join(tables.Import(withoutSegments), tables.Import(withSegments)); err != nil {
					t.Error(err)
					return
				}
			}
		}()
		for !finished.Load() {
			if got, err := sizes.bytesBefore(t.Context(), life, 100); err == nil && got != want {
				t.Fatalf("%d bytes are before the offset, want %d", got, want)
			}
		}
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

// sizeOf returns the size of some records.
func sizeOf(records ...record.View) Size {
	return Size{int64(len(records)), int64(len(slices.Concat(records...)))}
}

func (a *archive) wantSize(sizes *Sizes, topic string, want Size) {
	a.t.Helper()
	if got, err := sizes.Of(topic); got != want || err != nil {
		a.t.Errorf("the size of %s is %+v, %v, want %+v", topic, got, err, want)
	}
}

// measure asks for a size, which is not known yet, and waits for its measurement.
func (a *archive) measure(sizes *Sizes, topic string) {
	a.t.Helper()
	if got, err := sizes.Of(topic); !errors.Is(err, queues.ErrFetching) {
		a.t.Errorf("before its measurement, the size of %s is %+v, %v", topic, got, err)
	}
	settle()
}

func TestASizeIsEstimatedBetweenTwoMeasurements(t *testing.T) {
	withArchive(t, func(a *archive) {
		for range 3 {
			a.move(queueT)
		}
		sizes, sent := NewSizes(a.source(1<<20)), a.sent[queueT]
		a.cut("T", 1)
		a.measure(sizes, "T")
		a.wantSize(sizes, "T", sizeOf(sent[1:]...))
		a.cut("T", 2)
		average := Size{1, sizeOf(sent[1:]...).Bytes / 2}
		a.wantSize(sizes, "T", average)
		time.Sleep(time.Until(sizes.measurement("T", 0).at.Add(measureEvery - time.Millisecond)))
		a.wantSize(sizes, "T", average)
		time.Sleep(time.Millisecond)
		a.wantSize(sizes, "T", average)
		settle()
		a.wantSize(sizes, "T", sizeOf(sent[2]))
	})
}

func TestExpiredQueuesAddNothingToASize(t *testing.T) {
	withArchive(t, func(a *archive) {
		a.move(queueT, queueName{"T", 1}, queueName{"T", 2}, queueName{"T", 3})
		a.cut("T", 0, 1, 1, 1)
		sizes := NewSizes(a.source(1 << 20))
		for range 20 { // The order of the queues is random.
			a.wantSize(sizes, "T", sizeOf(a.sent[queueT]...))
		}
	})
}

func TestAQueueThatWasMeasuredEmptyHasItsExactSizeWhenItFillsAgain(t *testing.T) {
	withArchive(t, func(a *archive) {
		other := queueName{"T", 1}
		a.move(queueT, other)
		a.move(queueT)
		a.cut("T", 1, 1)
		sizes := NewSizes(a.source(1 << 20))
		a.measure(sizes, "T")
		a.move(other)
		a.wantSize(sizes, "T", sizeOf(a.sent[queueT][1], a.sent[other][1]))
	})
}

func TestTheMeasurementOfATopicIsForgottenAfterItHasLeftTheTier(t *testing.T) {
	withArchive(t, func(a *archive) {
		a.move(queueT, queueT, queueU, queueU)
		a.cut("T", 1)
		a.cut("U", 1)
		sizes := NewSizes(a.source(1 << 20))
		a.measure(sizes, "U")
		a.cut("U", 2)
		a.move(queueT)
		a.measure(sizes, "T")
		if _, kept := sizes.topics["T"]; !kept || len(sizes.topics) != 1 {
			a.t.Errorf("the measurements are %v", sizes.topics)
		}
	})
}
