package tier

import (
	"errors"
	"math/rand/v2"
	"os"
	"slices"
	"sort"
	"sync"
	"testing"
	"time"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/queues"
)

const forADay = record.RetentionAttribute + "=24"

var queueT = queueName{"T", 0}

func TestLookupsEqualThoseOfAnUntrimmedLog(t *testing.T) {
	withNode(t, 128<<10, func(t *testing.T, n *node) {
		random := rand.New(rand.NewPCG(1, 2))
		n.topic("T", 4, forADay)
		for range 80 {
			n.send("T", random.Int32N(1+random.Int32N(4)), 1+random.IntN(6))
			time.Sleep(time.Duration(random.IntN(3000)) * time.Millisecond)
		}
		if tiered := len(n.Tables.Tier().Segments); tiered < 2 {
			t.Fatalf("%d segments are tiered", tiered)
		}
		for q, sent := range n.sent { // Further segments move meanwhile.
			if got := n.consume(q); len(got) != len(sent) || !slices.IsSorted(got) {
				t.Errorf("%v has %v of %d messages", q, got, len(sent))
			}
			for _, v := range sent {
				n.checkLookups(q, v)
			}
		}
		n.wantLost(0, 0)
	})
}

func (n *node) checkLookups(q queueName, v record.View) {
	reader, sent := n.svc.Queues, n.sent[q]
	since := func(millis int64) int64 {
		return int64(sort.Search(len(sent), func(i int) bool { return sent[i].StoreTimestamp() >= millis }))
	}
	check := func(name string, search func(string, int32, int64) (int64, error), argument, want int64) {
		n.must(n.await(func() error {
			got, err := search(q.topic, q.id, argument)
			if err == nil && got != want {
				n.t.Errorf("%s %d in %v gives %d, want %d", name, argument, q, got, want)
			}
			return err
		}))
	}
	for step := range int64(2) {
		millis := v.StoreTimestamp() + step
		check("time", reader.OffsetByTime, millis, since(millis))
		check("last time", reader.LastOffsetByTime, millis-1, max(since(millis)-1, 0))
		check("position", reader.OffsetAtPosition, v.PhyOffset()+step, v.QueueOffset()+step)
		var found record.View
		err := n.await(func() error {
			return n.svc.ReadMessage(v.PhyOffset()+step, func(v record.View, _ *record.Message) error {
				found = slices.Clone(v)
				return nil
			})
		})
		if errors.Is(err, queues.ErrNotYet) || slices.Equal(found, v) != (step == 0) {
			n.t.Errorf("physical offset %d+%d: %v", v.PhyOffset(), step, err)
		}
	}
}

// fillTier moves messages of topic T to the bucket.
func (n *node) fillTier(count int) {
	n.topic("T", 1, forADay)
	n.send("T", 0, count)
	time.Sleep(2 * reserved)
	if q := n.Tables.TieredQueue("T", 0); q.End != int64(count) {
		n.t.Fatalf("tiered: %+v, stall: %+v", q, n.loop.Stalled())
	}
}

// Miss-Moves-Nothing.
func TestAConsumerWaitsForTheBucket(t *testing.T) {
	withNode(t, 1<<20, func(t *testing.T, n *node) {
		n.fillTier(200)
		for i, fault := range []func(bool){n.bucket.away.Store, n.bucket.hangs.Store, n.bucket.damages.Store} {
			offset := int64(i) * 70
			fault(true)
			for began, pulls := time.Now(), 0; time.Since(began) < time.Minute; pulls++ {
				if got, next := n.pull(queueT, offset, time.Time{}); len(got) > 0 || next != offset || pulls > 60 {
					t.Fatalf("fault %d: pull %d gives %v and the next offset %d", i, pulls, got, next)
				}
			}
			if n.source.ReadStats().Err == nil {
				t.Errorf("fault %d is not reported", i)
			}
			fault(false)
			if got, _ := n.pull(queueT, offset, time.Now().Add(6*time.Second)); len(got) == 0 {
				t.Errorf("the consumer does not continue after fault %d", i)
			}
		}
	})
}

func TestAFetchWakesAPullWithATagFilter(t *testing.T) {
	withNode(t, 1<<20, func(t *testing.T, n *node) {
		n.fillTier(10)
		began := time.Now()
		if got, _ := n.pull(queueT, 0, began.Add(time.Minute)); len(got) != 10 || time.Since(began) > 3*latency {
			t.Errorf("%v arrive after %v", got, time.Since(began))
		}
	})
}

func TestLagAndNewConsumerGroupsNeedNoBucket(t *testing.T) {
	withNode(t, 1<<20, func(t *testing.T, n *node) {
		n.fillTier(100)
		before, span := n.bucket.gets.Load(), n.svc.Span("T", 0)
		start, err := n.svc.Queues.PopStart("new", "T", 0, span)
		if got, want := n.svc.StoreTimes()("T", 0, 0), n.sent[queueT][99].StoreTimestamp(); got != want {
			t.Errorf("the lag in time counts from %d, want %d", got, want)
		}
		time.Sleep(time.Minute)
		if requests := n.bucket.gets.Load() - before; span.Lag(0) != 100 || start != 100 || err != nil || requests > 0 {
			t.Errorf("span %+v, start %d, %v, %d requests", span, start, err, requests)
		}
	})
}

func TestALostIndexStopsOnlyItsOwnReaders(t *testing.T) {
	withNode(t, 1<<20, func(t *testing.T, n *node) {
		n.fillTier(250)
		n.must(n.bucket.Delete(t.Context(), IndexName(n.Tables.Tier().Segments[2])))
		for offset, readable := range map[int64]bool{0: true, 140: false, 249: true} {
			got, next := n.pull(queueT, offset, time.Time{})
			if len(got) > 0 != readable || next > offset != readable {
				t.Errorf("offset %d gives %v and the next offset %d", offset, got, next)
			}
		}
	})
}

func TestManyReadersProgressWithASmallCache(t *testing.T) {
	const readers, cacheBytes = 200, 64 << 10
	withNode(t, cacheBytes, func(t *testing.T, n *node) {
		n.topic("T", readers, forADay)
		for i := range int32(2 * readers) {
			n.send("T", i%readers, 1)
		}
		time.Sleep(2 * reserved)
		var wg sync.WaitGroup
		for q := range n.sent {
			wg.Go(func() {
				got := n.consume(q)
				if cached := n.source.ReadStats().CacheBytes; len(got) != 2 || cached > 2*cacheBytes {
					t.Errorf("%v has %v, and the cache has %d bytes", q, got, cached)
				}
			})
		}
		wg.Wait()
	})
}

func TestLookupsInATopicThatIsNotTiered(t *testing.T) {
	withNode(t, 1<<20, func(t *testing.T, n *node) {
		q := queueName{"plain", 0}
		n.topic(q.topic, 1, "")
		for range 3 {
			n.send(q.topic, 0, 1)
			time.Sleep(time.Millisecond)
		}
		for _, v := range n.sent[q] {
			n.checkLookups(q, v)
		}
		n.tierSegment("T")
		err := n.await(func() error { return n.svc.Queues.FetchRecord(n.sent[q][0].PhyOffset()) })
		if !errors.Is(err, queues.ErrGone) {
			t.Errorf("an expired message before the first tiered record has the result %v", err)
		}
	})
}

func TestAReadOfABlockKeepsItsLimits(t *testing.T) {
	b, size := &block{}, len(soleRecord(0))
	for offset := range int64(40) {
		b.records = append(b.records, soleRecord(offset))
	}
	for _, c := range []struct{ messages, bytes, want int }{
		{0, 0, 1}, {5, 0, 5}, {99, 0, 32}, {99, 99 * size, 38}, {99, 3 * size, 3}, {99, 3*size - 1, 2}, {99, 1, 1},
	} {
		var got store.GetResult
		b.scan(&store.GetRequest{Offset: 2, MaxMsgs: c.messages, MaxBytes: c.bytes}, &got)
		if got.Count != c.want || got.Bytes != c.want*size || got.NextBeginOffset != int64(2+c.want) {
			t.Errorf("%+v gives %d messages of %d bytes up to offset %d", c, got.Count, got.Bytes, got.NextBeginOffset)
		}
	}
}

func TestAReadOfABlockPassesWhatItsFiltersExclude(t *testing.T) {
	b := &block{}
	for offset, tag := range []string{"B", "A", "A", "B", "A"} {
		m := record.Message{Topic: []byte("T"), QueueOffset: int64(offset), BornHost: anyHost, StoreHost: anyHost}
		m.Properties = record.AppendProperty(nil, "TAGS", tag)
		b.records = append(b.records, record.Append(nil, &m))
	}
	var got store.GetResult
	b.scan(&store.GetRequest{
		MaxMsgs: 9,
		Match:   func(code int64) bool { return code == 'A' },
		Skip:    func(v record.View) bool { return v.QueueOffset() == 2 },
	}, &got)
	var offsets []int64
	for v := range got.Records {
		offsets = append(offsets, v.QueueOffset())
	}
	if !slices.Equal(offsets, []int64{1, 4}) || got.NextBeginOffset != 5 {
		t.Errorf("the read gives %v and the next offset %d", offsets, got.NextBeginOffset)
	}
}

// withSeam gives a test three tiered messages of topic T, and two further messages in the log.
func withSeam(t *testing.T, test func(t *testing.T, n *node)) {
	withNode(t, 1<<20, func(t *testing.T, n *node) {
		n.tierSegment("U")
		n.topic("T", 1, forADay)
		for range 3 {
			n.send("T", 0, 1)
			time.Sleep(time.Millisecond)
		}
		n.tierSegment()
		n.send("T", 0, 2)
		test(t, n)
	})
}

func TestEachReadHasTheBoundsOfTheWholeQueue(t *testing.T) {
	withSeam(t, func(t *testing.T, n *node) {
		getOne(n.source, 1)
		_, logEnd := n.Store.LogRange()
		var got store.GetResult
		defer got.Release()
		for _, offset := range []int64{3, 2} {
			n.source.Get(&store.GetRequest{Topic: []byte("T"), Offset: offset, MinFloor: 1}, &got)
			if got.Status != store.Found || got.Count != 1 || got.MinOffset != 1 || got.MaxOffset != 5 {
				t.Errorf("offset %d: %v, %d messages in [%d, %d)",
					offset, got.Status, got.Count, got.MinOffset, got.MaxOffset)
			}
		}
		if want := logEnd - n.sent[queueT][2].PhyOffset(); got.BehindBytes != want {
			t.Errorf("the last tiered message is %d bytes behind, want %d", got.BehindBytes, want)
		}
	})
}

func TestNoReadIsServedWhileTheTablesAreBehindTheLog(t *testing.T) {
	withSeam(t, func(t *testing.T, n *node) {
		n.Tables.BehindLog.Store(true)
		defer n.Tables.BehindLog.Store(false)
		for _, offset := range []int64{1, 4} {
			var got store.GetResult
			n.source.Get(&store.GetRequest{Topic: []byte("T"), Offset: offset}, &got)
			bounds := [...]int64{got.MinOffset, got.NextBeginOffset, got.MaxOffset}
			if got.Status != store.OffsetFoundNull || got.Count > 0 || bounds != [...]int64{offset, offset, offset} {
				t.Errorf("offset %d: %v, %d messages, the offsets %v", offset, got.Status, got.Count, bounds)
			}
			got.Release()
		}
		if !n.source.Replacing() {
			t.Error("the source does not say that it is being replaced")
		}
	})
}

func TestPositionsAndStoreTimesNeedNoDownload(t *testing.T) {
	withSeam(t, func(t *testing.T, n *node) {
		sent := n.sent[queueT]
		for offset, want := range map[int64]int64{-1: 0, 0: segmentSize, 2: segmentSize, 3: sent[3].PhyOffset(), 5: 0} {
			if got, ok := n.source.PositionAt([]byte("T"), 0, offset); got != want || ok != (want > 0) {
				t.Errorf("offset %d has the position %d, %t, want %d", offset, got, ok, want)
			}
		}
		wantTimesFrom := func(first int) {
			t.Helper()
			for offset, v := range sent {
				want := v.StoreTimestamp()
				if offset < first {
					want = -1
				}
				if got := n.source.StoreTimeAt("T", 0, int64(offset)); got != want {
					t.Errorf("offset %d has the store time %d, want %d", offset, got, want)
				}
			}
		}
		wantTimesFrom(2)
		settle()
		if requests := n.source.ReadStats().Requests; requests > 0 {
			t.Errorf("the bucket has got %d requests", requests)
		}
		getOne(n.source, 0)
		wantTimesFrom(0)
		if local, tiered := n.source.Hot(n.logMin()), n.source.Hot(n.logMin()-1); !local || tiered {
			t.Errorf("in memory: the log's first byte %t, the tier's last byte %t", local, tiered)
		}
	})
}

func TestAListenerAlsoLearnsOfNewMessages(t *testing.T) {
	withArchive(t, func(a *archive) {
		arrived := arrivalsAt(a.source(0))
		a.store("T", 1, 10)
		settle()
		if got := arrived.take(); !slices.Equal(got, []string{"T/0 below 1"}) {
			a.t.Errorf("the arrivals are %q", got)
		}
	})
}

func TestAFailingFetchIsLoggedOnceAndEndsWhenItsMessageIsGivenUp(t *testing.T) {
	for name, ask := range map[string]func(*archive, *Source){
		"a read": func(a *archive, s *Source) {
			a.move(queueT) // The queue continues after the loss.
			getOne(s, 1)
		},
		"a search": func(_ *archive, s *Source) { _, _ = s.OffsetAtPosition("T", 0, 2*segmentSize-1) },
		"a lookup": func(_ *archive, s *Source) { _, _, _ = s.RecordAt(segmentSize) },
	} {
		t.Run(name, func(t *testing.T) {
			withArchive(t, func(a *archive) {
				a.move(queueT)
				lost := a.move(queueT)
				a.remove(IndexName(lost))
				s := a.source(1 << 20)
				ask(a, s)
				settle()
				if stats := s.ReadStats(); stats.Failing != 1 || !errors.Is(stats.Err, os.ErrNotExist) {
					a.t.Errorf("without the index, the figures are %+v", stats)
				}
				a.wantLog("could not read tiered messages")
				a.giveUp(1, 2, lost.From)
				settle()
				if stats := s.ReadStats(); stats.Failing != 0 {
					a.t.Errorf("after the loss is accepted, the figures are %+v", stats)
				}
			})
		})
	}
}
