package commitlog

import (
	"math"
	"sync/atomic"
	"time"
)

// The log always writes to new pages of the page cache. Where the machine hands free memory back to its host, such a
// page costs more than everything else that Append does with it, so the log gives a page back for each that it takes:
// one that is durable and that no consumer is about to read. It never gives back more than it takes, because that would
// leave the machine too. The host stalls the machine's disk while it takes many pages at once.

// readMemory is how long the position of a consumer that no longer reads keeps the pages behind it, at least.
const readMemory = time.Minute

// mostAtOnce bounds what one step gives back. The log grows by more than that only at the end of an installation.
const mostAtOnce = 32 << 20

// cached is the part of the log that stays in the page cache.
type cached struct {
	from    int64 // what is before it was given back, or is left to the kernel; writebackLoop's
	end     int64 // of the log when something was given back last; writebackLoop's
	rotated time.Time
	failed  atomic.Bool // that it fails was logged
	// fillerBefore returns the unwritten end of an offset's segment. It is empty unless the segment was closed early.
	fillerBefore func(off int64) (from, boundary int64)
	// The lowest position that consumers read from in this minute and in the one before.
	lowest, before atomic.Int64
}

func (c *cached) begin(end int64, now time.Time, fillerBefore func(off int64) (from, boundary int64)) {
	c.fillerBefore = fillerBefore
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
	taken := min(c.writtenBetween(c.end, end), mostAtOnce)
	c.end = end
	c.from = min(c.from, flushed) // the log may have been replaced by a shorter one
	from = c.from
	to = min(c.advance(from, taken), c.unneededBefore(flushed, keep))
	if to <= from {
		return from, from
	}
	c.from = to
	return from, to
}

// unneededBefore returns the offset up to which the pages are durable, and no consumer is about to read them.
func (c *cached) unneededBefore(flushed, keep int64) int64 {
	return min(flushed-keep, c.lowest.Load(), c.before.Load())
}

// writtenBetween counts the bytes of a range that have taken pages.
func (c *cached) writtenBetween(from, to int64) (written int64) {
	for from < to {
		filler, boundary := c.fillerBefore(from)
		written += max(min(filler, to)-from, 0)
		from = boundary
	}
	return written
}

// advance returns the offset that is so many written bytes behind an offset.
func (c *cached) advance(off, written int64) int64 {
	for {
		filler, boundary := c.fillerBefore(off)
		inSegment := max(filler-off, 0)
		if written <= inSegment {
			return off + written
		}
		written -= inSegment
		off = boundary
	}
}

func (l *Log) fillerBefore(off int64) (from, boundary int64) {
	boundary = off - off%l.cfg.SegmentSize + l.cfg.SegmentSize
	if boundary >= l.MaxOffset() {
		return boundary, boundary
	}
	return boundary - l.UnusedBefore(boundary), boundary
}

// giveBack removes as much from the page cache as was written since the last call.
func (l *Log) giveBack(end int64) {
	if l.cfg.KeepCached <= 0 {
		return
	}
	l.uncache(l.cached.next(end, l.FlushedTo(), l.cfg.KeepCached, time.Now()))
}

// Scanned notes that a pass over the whole log has read [from, to), and gives those pages back. They would otherwise
// pile up, and leave the machine all together with their segment. Any goroutine may call it.
func (l *Log) Scanned(from, to int64) {
	if l.cfg.KeepCached > 0 {
		l.uncache(from, min(to, l.cached.unneededBefore(l.FlushedTo(), l.cfg.KeepCached)))
	}
}

func (l *Log) uncache(from, to int64) {
	if from >= to {
		return
	}
	err := l.log.Uncache(folioOf(from), folioOf(to))
	if err != nil && !l.cached.failed.Swap(true) {
		l.logger.Warn("could not remove written pages from the page cache", "error", err)
	}
}

// largestFolio is the largest unit of the page cache. It leaves the cache only as a whole.
const largestFolio = 2 << 20

func folioOf(off int64) int64 { return off - off%largestFolio }
