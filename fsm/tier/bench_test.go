package tier

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/messaging/messagingtest"
	"raftmq/fsm/metadata"
	"raftmq/fsm/objects"

	"github.com/hashicorp/go-hclog"
)

var anyHost = netip.MustParseAddrPort("10.0.0.7:4000")

// history is a store with its tables, which a benchmark changes directly.
type history struct {
	*messagingtest.Raft
	tb     testing.TB
	bucket *memoryBucket
}

func newHistory(tb testing.TB, segmentSize int64) history {
	return openHistory(tb, store.Config{SegmentSize: segmentSize, ScrubRate: -1})
}

func openHistory(tb testing.TB, cfg store.Config) history {
	settings := messagingtest.Settings()
	settings.SegmentSize = cfg.SegmentSize
	raft := messagingtest.Open(tb, settings, cfg)
	h := history{raft, tb, &memoryBucket{objects: map[string][]byte{}}}
	h.must(h.Tables.RaiseLevel(command.Raise{Level: command.LevelTier}))
	h.must(h.Tables.PutTopic(command.TopicPut{Topic: messaging.NewTopic("T", 16)}))
	return h
}

func (h history) must(err error) {
	h.tb.Helper()
	if err != nil {
		h.tb.Fatal(err)
	}
}

func (h history) record(o *command.Offload) {
	end := o.From + h.Store.SegmentSize()
	h.must(h.Tables.Offload(command.LogTrim{MinOffset: end, Offload: o}, o.From, end+1))
}

// soleRecord is the only record of a segment of a sparse history.
func soleRecord(offset int64) []byte {
	m := record.Message{Topic: []byte("T"), QueueOffset: offset, PhyOffset: offset * segmentSize}
	m.BornHost, m.StoreHost = anyHost, anyHost
	return record.Append(nil, &m)
}

// sparseHistory has one message in each tiered segment.
func sparseHistory(tb testing.TB, segments int64) history {
	h, encoder := newHistory(tb, segmentSize), newEncoder()
	for i := range segments {
		data, at := appendFrame(encoder, nil, soleRecord(i))
		x := index{objects: []dataObject{{at.length, at.sum}}}
		x.queues = []indexedQueue{{queueT, i + 1, 0, []blockRef{{extent: at, first: i, count: 1}}}}
		packed, head := appendFrame(encoder, nil, x.encode())
		x.segment = command.TieredSegment{From: i * segmentSize, IndexLength: uint32(head.length), IndexSum: head.sum}
		h.bucket.objects[IndexName(x.segment)], h.bucket.objects[x.objectName(0)] = packed, data
		kept := map[string][]command.QueuePart{"T": {{From: i, To: i + 1}}}
		h.record(&command.Offload{From: x.segment.From, Segment: &x.segment, Kept: kept})
	}
	return h
}

// denseHistory has a full segment of 256 MiB in its log, with JSON bodies of 1 KiB in 16 queues.
func denseHistory(tb testing.TB) history {
	h, random := newHistory(tb, 256<<20), rand.New(rand.NewPCG(1, 2))
	m := record.Message{Topic: []byte("T"), BornHost: anyHost, StoreHost: anyHost}
	for entry := uint64(1); h.Store.Position().LogEnd <= h.Store.SegmentSize(); entry++ {
		h.must(h.Store.BeginEntry(entry, 1))
		for m.QueueID = range int32(16) {
			for m.Body = m.Body[:0]; len(m.Body) < 1000; {
				m.Body = fmt.Appendf(m.Body, `{"item":%d,"count":%d,"state":"paid"},`, random.IntN(1e6), random.IntN(9))
			}
			_, err := h.Store.Append(m.Topic, m.QueueID, record.Append(nil, &m), 1)
			h.must(err)
		}
		h.must(h.Store.EndEntry())
		h.Store.Publish()
	}
	sum, err := h.Store.SegmentSum(0)
	h.must(errors.Join(err, h.Store.FlushAll()))
	h.must(h.Tables.PutSegmentSum(command.SegmentSum{Sum: sum}, 0, h.Store.Position().LogEnd))
	return h
}

func (h history) offloader(to objects.Target) *Offloader {
	o := &Offloader{Store: h.Store, Tables: h.Tables, Bucket: to}
	o.Generation = func(context.Context, int64) (string, error) { return "c", nil }
	o.Confirm = func(context.Context, command.TieredSegment) error { return nil }
	return o
}

func (h history) offload(to objects.Target) *command.Offload {
	offload, err := h.offloader(to).Offload(h.tb.Context(), 0, command.Terms{})
	h.must(err)
	return offload
}

// readCold reads the messages [from, to) of queue 0 with an empty cache. It returns the time and the requests that the
// reader has waited for.
func (h history) readCold(from, to int64) (took time.Duration, requests uint64) {
	source := NewSource(SourceConfig{
		Store:      h.Store,
		Tables:     h.Tables,
		Bucket:     h.bucket,
		CacheBytes: 32 << 20,
		Logger:     hclog.NewNullLogger(),
	})
	defer source.Stop()
	began := time.Now()
	var got store.GetResult
	for offset := from; offset < to; offset = got.NextBeginOffset {
		requests = source.ReadStats().Requests
		source.Get(&store.GetRequest{Topic: []byte("T"), Offset: offset, MaxMsgs: 32}, &got)
		if got.Status == store.Fetching {
			time.Sleep(time.Millisecond)
		} else if got.Status != store.Found {
			h.tb.Fatalf("offset %d: %v", offset, got.Status)
		}
	}
	return time.Since(began), requests
}

func TestASeekIsLogarithmicAndASparseQueueIsReadAhead(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		h := sparseHistory(t, 255)
		if _, requests := h.readCold(100, 101); requests > 9 {
			t.Errorf("a seek takes %d requests", requests)
		}
		if took, _ := h.readCold(0, 255); took > 255*latency/2 {
			t.Errorf("255 messages take %v of simulated time", took)
		}
	})
}

func BenchmarkOffload(b *testing.B) {
	h := denseHistory(b)
	b.SetBytes(h.Store.SegmentSize())
	runtime.GC()
	var before, now runtime.MemStats
	runtime.ReadMemStats(&before)
	var peak uint64
	for b.Loop() {
		done := make(chan *command.Offload, 1)
		go func() { done <- h.offload(objects.Folder(b.TempDir())) }()
		for ; len(done) == 0 && !b.Failed(); time.Sleep(10 * time.Millisecond) {
			runtime.ReadMemStats(&now)
			peak = max(peak, now.HeapAlloc)
		}
	}
	b.ReportMetric(float64(peak-before.HeapAlloc)/(1<<20), "peak-heap-MiB")
}

func BenchmarkReadDense(b *testing.B) {
	h := denseHistory(b)
	h.record(h.offload(h.bucket))
	q := h.Tables.TieredQueue("T", 0)
	b.SetBytes(q.Bytes)
	for b.Loop() {
		h.readCold(0, q.End)
	}
}

func BenchmarkReadSparse(b *testing.B) {
	h := sparseHistory(b, 256)
	for b.Loop() {
		took, _ := h.readCold(0, 256)
		b.ReportMetric(256/took.Seconds(), "messages/s")
	}
}

func BenchmarkColdSeek(b *testing.B) {
	h := sparseHistory(b, 30_000)
	for b.Loop() {
		took, requests := h.readCold(0, 1)
		b.ReportMetric(float64(took.Milliseconds()), "ms/seek")
		b.ReportMetric(float64(requests), "requests")
	}
}

// BenchmarkLoadRows measures all that a start does for tiered segments.
func BenchmarkLoadRows(b *testing.B) {
	for _, segments := range []int64{3000, 30_000} {
		b.Run(fmt.Sprint("segments=", segments), func(b *testing.B) {
			h := sparseHistory(b, segments)
			tables, err := h.Tables.Export()
			h.must(err)
			b.ReportAllocs()
			for b.Loop() {
				h.must(metadata.New().Import(tables))
			}
			b.ReportMetric(float64(len(tables)), "table-bytes")
		})
	}
}
