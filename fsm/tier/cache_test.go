package tier

import (
	"maps"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
	"unsafe"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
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

// cachedBlock puts the block with one offset of queue 0 of topic T into a cache. It takes entryOverhead bytes.
func cachedBlock(c *cache, offset int64, unpinned func()) *block {
	row := command.TieredSegment{Generation: "c", From: offset * segmentSize}
	b := &block{records: []record.View{soleRecord(offset)}}
	b.place = place{row.From, queueT, blockRef{first: offset, count: 1, lastPosition: row.From}, objectName(row, 1, 0)}
	c.put(b.frame(), b, 0, unpinned)
	return b
}

// cachedOffsets returns the offsets of the blocks in a cache, without using them.
func cachedOffsets(c *cache) (offsets []int64) {
	for _, e := range c.entries {
		if b, isBlock := e.value.(*block); isBlock {
			offsets = append(offsets, b.first)
		}
	}
	slices.Sort(offsets)
	return offsets
}

// blockReads has the ways in which readers find a block.
var blockReads = map[string]func(*cache, *block) *block{
	"by offset":   func(c *cache, b *block) *block { return c.blockWith(queueLife{queueName: queueT}, b.first) },
	"by position": func(c *cache, b *block) *block { return c.blockAt(b.segment, b.lastPosition) },
}

func TestTheCacheEvictsWhatWasUsedLeastRecently(t *testing.T) {
	uses := maps.Clone(blockReads)
	uses["by frame"] = func(c *cache, b *block) *block {
		found, _ := c.get(b.frame()).(*block)
		return found
	}
	for name, use := range uses {
		c := newCache(3 * entryOverhead)
		first, second := cachedBlock(c, 0, nil), cachedBlock(c, 1, nil)
		cachedBlock(c, 2, nil)
		if use(c, first) != first {
			t.Errorf("%s: a cache that is exactly full lacks its first block", name)
		}
		cachedBlock(c, 3, nil)
		if got := cachedOffsets(c); !slices.Equal(got, []int64{0, 2, 3}) || use(c, second) != nil {
			t.Errorf("%s: the cache has the blocks %v, and finds %v", name, got, use(c, second))
		}
		c.put("large", true, 2*entryOverhead, nil)
		if len(c.entries) != 1 || len(c.byQueue) > 0 || len(c.bySegment) > 0 || c.size() != c.capacity {
			t.Errorf("%s: evicted blocks have left %v and %v in %d bytes", name, c.byQueue, c.bySegment, c.size())
		}
	}
}

func TestAPinEndsWithTheFirstReadOrAfterItsTime(t *testing.T) {
	for name, read := range blockReads {
		synctest.Test(t, func(t *testing.T) {
			c := newCache(0)
			var unpinned atomic.Int64
			wantPinned := func(want ...int64) {
				t.Helper()
				synctest.Wait()
				c.put("other traffic", true, 0, nil)
				if got := cachedOffsets(c); !slices.Equal(got, want) || unpinned.Load() != int64(2-len(want)) {
					t.Errorf("%s: the cache has %v, want %v; %d pins have ended", name, got, want, unpinned.Load())
				}
			}
			first := cachedBlock(c, 0, func() { unpinned.Add(1) })
			cachedBlock(c, 1, func() { unpinned.Add(1) })
			time.Sleep(pinTime - time.Millisecond)
			c.get(first.frame())
			wantPinned(0, 1)
			read(c, first)
			wantPinned(1)
			time.Sleep(time.Millisecond)
			wantPinned()
		})
	}
}

func TestARisingFloorEvictsOnlyTheUnpinnedFramesBelowIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCache(1 << 20)
		pinned := cachedBlock(c, 0, func() {})
		cachedBlock(c, 1, nil)
		cachedBlock(c, 2, nil)
		c.put("a search", int64(7), 0, nil)
		c.dropBelow(2 * segmentSize)
		if got := cachedOffsets(c); !slices.Equal(got, []int64{0, 2}) || c.get("a search") == nil {
			t.Errorf("the cache has the blocks %v and the result %v", got, c.get("a search"))
		}
		c.blockAt(pinned.segment, pinned.lastPosition)
		c.dropBelow(2 * segmentSize) // Each download repeats this call, so it must not walk the cache again.
		if got := cachedOffsets(c); !slices.Equal(got, []int64{0, 2}) {
			t.Errorf("with the same floor, the cache has the blocks %v", got)
		}
		c.dropBelow(3 * segmentSize)
		if got := cachedOffsets(c); len(got) > 0 {
			t.Errorf("with a higher floor, the cache has the blocks %v", got)
		}
	})
}

func TestTheCacheCountsTheMemoryOfIndexesAndBlocks(t *testing.T) {
	withArchive(t, func(a *archive) {
		a.move(queueT, queueU, queueT)
		s := a.source(1 << 20)
		getOne(s, 0)
		indexBytes := unsafe.Sizeof(page{}) + 2*(unsafe.Sizeof(indexedQueue{})+unsafe.Sizeof(blockRef{}))
		records := len(a.sent[queueT][0]) + len(a.sent[queueT][1]) + 2*int(unsafe.Sizeof(record.View{}))
		if got, want := s.ReadStats().CacheBytes, 2*entryOverhead+int64(indexBytes)+int64(records); got != want {
			a.t.Errorf("the cache has %d bytes, want %d", got, want)
		}
	})
}
