package tier

import (
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/commitlog/pace"
	"raftmq/commitlog/record"
)

func TestAReplayYieldsToSendsAndStillCatchesUp(t *testing.T) {
	const blocks = 100
	for name, c := range map[string]struct {
		readers     int
		growth      float64 // of the log, in bytes per second
		least, most float64 // bytes per second of each reader
	}{
		"no sends":       {8, 0, 10 * pace.CopyRate, 1e12},
		"sends":          {8, 1e6, pace.CopyRate / 9, pace.CopyRate / 7},
		"many sends":     {32, 10e6, 15e6, 40e6},
		"a long line":    {400, 1e4, 0.9 * blockBytes / longestTurn.Seconds(), 1e6},
		"a single queue": {1, 1e6, 20e6, 1.1 * pace.CopyRate},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			r := newReplayPace(func() int64 { return 1 + int64(time.Since(began).Seconds()*c.growth) })
			r.lanes = make(chan struct{}, 1)
			b := &block{records: []record.View{soleRecord(0)}}
			b.plainBytes = blockBytes
			decode := func() (*block, error) { return b, nil }
			var readers sync.WaitGroup
			for range c.readers {
				readers.Go(func() {
					for range blocks {
						_, _ = r.inTurn(t.Context(), 1, decode)
					}
				})
			}
			readers.Wait()
			if rate := blocks * blockBytes / time.Since(began).Seconds(); rate < c.least || rate > c.most {
				t.Errorf("%s: each reader gets %.1f MB/s", name, rate/1e6)
			}
		})
	}
}

func TestAReplayHasOneLaneForTwoProcessorsAndAtLeastOneLane(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
	for processors, want := range map[int]int{1: 1, 2: 1, 3: 1, 8: 4} {
		runtime.GOMAXPROCS(processors)
		if got := cap(newReplayPace(nil).lanes); got != want {
			t.Errorf("%d processors have %d lanes, want %d", processors, got, want)
		}
	}
}
