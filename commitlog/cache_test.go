package commitlog

import (
	"testing"
	"time"
)

// TestPageCacheIsReleased: the log removes as much from the page cache as it adds, but neither its newest part nor what
// lagging consumers that read in the last minute will read next.
func TestPageCacheIsReleased(t *testing.T) {
	now := time.Now()
	l := &Log{}
	l.cached.begin(1000, now, segmentsWithFiller(0))
	const keep = 100
	for i, step := range []struct {
		after    time.Duration
		reads    []int64
		flushed  int64
		dirty    int64 // written behind flushed
		from, to int64
	}{
		{reads: []int64{1010}, flushed: 1050, from: 1000, to: 1000}, // it keeps up
		{flushed: 1150, from: 1000, to: 1050},
		{flushed: 1250, from: 1050, to: 1150},
		{flushed: 1250, from: 1150, to: 1150}, // nothing new was taken
		{reads: []int64{1240, 1170, 1230}, flushed: 1400, from: 1150, to: 1170},
		{after: readMemory, flushed: 1500, from: 1170, to: 1170}, // it may only have paused
		{reads: []int64{1450}, flushed: 1600, from: 1170, to: 1170},
		{after: readMemory, flushed: 1700, from: 1170, to: 1270}, // as much as was written
		{after: readMemory, flushed: 1800, from: 1270, to: 1370},
		{reads: []int64{10}, flushed: 1900, from: 1370, to: 1370},
		{after: 2 * readMemory, flushed: 500, from: 500, to: 500}, // replaced by a shorter log
		{after: 2 * readMemory, flushed: 900, from: 500, to: 800},
		{flushed: 900, dirty: 300, from: 800, to: 800}, // only durable pages
		{flushed: 1200, dirty: 20, from: 800, to: 820}, // in the writer's steps, not in those of the flushes
		{flushed: 1200, dirty: 40, from: 820, to: 840},
	} {
		for _, off := range step.reads {
			l.cached.read(off, step.flushed, keep)
		}
		now = now.Add(step.after)
		from, to := l.cached.next(step.flushed+step.dirty, step.flushed, keep, now)
		if from != step.from || to != step.to {
			t.Errorf("step %d: [%d, %d), expected [%d, %d)", i, from, to, step.from, step.to)
		}
	}
}

// segmentsWithFiller describes segments of 1,000 bytes, of which the first was closed with so many bytes unused.
func segmentsWithFiller(unused int64) func(off int64) (from, boundary int64) {
	return func(off int64) (from, boundary int64) {
		boundary = off - off%1000 + 1000
		if boundary == 1000 {
			return boundary - unused, boundary
		}
		return boundary, boundary
	}
}

// A filler takes no pages. If it counted as written, a closed segment would free all kept pages at once.
func TestClosedSegmentReleasesPagesAtThePaceOfTheWriter(t *testing.T) {
	const keep = 100
	now := time.Now()
	var c cached
	c.begin(0, now, segmentsWithFiller(600))
	for i, step := range []struct{ end, from, to int64 }{
		{400, 0, 300},
		{1010, 300, 310},
		{1060, 310, 360},
		{1130, 360, 1030},
		{1150, 1030, 1050},
	} {
		if from, to := c.next(step.end, step.end, keep, now); from != step.from || to != step.to {
			t.Errorf("step %d: [%d, %d), expected [%d, %d)", i, from, to, step.from, step.to)
		}
	}
}

// An installation publishes all its bytes in one step. Their pages must not leave the machine in one step too.
func TestAnInstallationDoesNotReleaseThePageCacheAtOnce(t *testing.T) {
	const installed = 1 << 30
	var c cached
	c.begin(0, time.Now(), func(int64) (from, boundary int64) { return 2 * installed, 2 * installed })
	if from, to := c.next(installed, installed, 0, time.Now()); from != 0 || to != mostAtOnce {
		t.Errorf("[%d, %d) is released, expected [0, %d)", from, to, mostAtOnce)
	}
}
