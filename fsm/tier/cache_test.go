package tier

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/commitlog/record"
)

func TestTheCacheDoesNotFillWithExpiredSegments(t *testing.T) {
	withNode(t, 64<<20, func(t *testing.T, n *node) {
		n.topic("T", 1, record.RetentionAttribute+"="+(3*reserved).String())
		verifier := &Verifier{Inspector: NewInspector(n.bucket, n.Tables), Commit: n.svc.Commit}
		var sizes []int64
		for range 4 {
			n.send("T", 0, 100)
			time.Sleep(2 * reserved)
			if got := n.consume(queueT); len(got) != 100 {
				t.Fatalf("the consumer has got %d of 100 messages", len(got))
			}
			sizes = append(sizes, n.source.ReadStats().CacheBytes)
			time.Sleep(3 * reserved)
			n.must(n.topics.Expire(t.Context()))
			n.must(verifier.survey(t.Context(), &round{})) // It drops the rows of the expired segments.
		}
		if sizes[0] == 0 || sizes[3] > sizes[0]*3/2 {
			t.Errorf("with equally many tiered messages, the cache had %v bytes", sizes)
		}
	})
}

func TestAReplacedValueGivesUpItsPinAndItsMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCache(1 << 20)
		var unpinned atomic.Int64
		c.put("key", "old", 100, func() { unpinned.Add(1) })
		c.put("key", "new", 30, nil)
		for range 2 {
			if c.get("key") != "new" || c.size() != 30+entryOverhead || unpinned.Load() != 1 {
				t.Errorf("the cache has %v in %d bytes; %d pins have ended", c.get("key"), c.size(), unpinned.Load())
			}
			time.Sleep(2 * pinTime)
		}
	})
}
