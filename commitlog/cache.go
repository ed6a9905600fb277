package commitlog

import (
	"math"
	"sync/atomic"
	"time"
)

// The log always writes to new pages of the page cache. Where the machine hands free memory back to its host, such a
// page costs more than everything else that Append does with it, so the log gives a page back for each that it takes:
// one that is durable and that no consumer is about to read. It never gives back more than it takes, because that would
// leave the machine too.

// readMemory is how long the position of a consumer that no longer reads keeps the pages behind it, at least.
const readMemory = time.Minute

// cached is the part of the log that stays in the page cache.
type cached struct {
	from    int64 // what is before it was given back, or is left to the kernel; writebackLoop's
	end     int64 // of the log when something was given back last; writebackLoop's
	rotated time.Time
	failed  bool // that it fails was logged; writebackLoop's
	// The lowest position that consumers read from in this minute and in the one before.
	lowest, before atomic.Int64
}

func (c *cached) begin(end int64, now time.Time) {
	c.from, c.end, c.rotated = end, end, now
	c.lowest.Store(math.MaxInt64)
	c.before.Store(math.MaxInt64)
}

// ReadFrom notes that a consumer reads at off and will need what follows.
func (l *Log) ReadFrom(off int64) { l.cached.read(off, l.MaxOffset(), l.cfg.KeepCached) }

func (c *cached) read(off, end, keep int64) {
	if end-off < keep/2 {
		return // a consumer that keeps up needs only the pages that stay in any case
	}
	for {
		lowest := c.lowest.Load()
		if lowest <= off || c.lowest.CompareAndSwap(lowest, off) {
			return
		}
	}
}

// next returns the range to give back now that the log is written up to end and durable up to flushed. keep is how
// much stays in any case.
func (c *cached) next(end, flushed, keep int64, now time.Time) (from, to int64) {
	if now.Sub(c.rotated) >= readMemory {
		c.rotated = now
		c.before.Store(c.lowest.Swap(math.MaxInt64))
	}
	taken := end - c.end
	c.end = end
	c.from = min(c.from, flushed) // the log may have been replaced by a shorter one
	from = c.from
	to = min(from+taken, flushed-keep, c.lowest.Load(), c.before.Load())
	if to <= from {
		return from, from
	}
	c.from = to
	return from, to
}

// giveBack removes as much from the page cache as was written since the last call.
func (l *Log) giveBack(end int64) {
	if l.cfg.KeepCached <= 0 {
		return
	}
	from, to := l.cached.next(end, l.FlushedTo(), l.cfg.KeepCached, time.Now())
	if from == to {
		return
	}
	if err := l.log.Uncache(folioOf(from), folioOf(to)); err != nil && !l.cached.failed {
		l.cached.failed = true
		l.logger.Warn("could not remove written pages from the page cache", "error", err)
	}
}

// largestFolio is the largest unit of the page cache. It leaves the cache only as a whole.
const largestFolio = 2 << 20

func folioOf(off int64) int64 { return off - off%largestFolio }
