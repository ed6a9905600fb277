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

func TestOnlyASequentialReaderWithEnoughLeadRests(t *testing.T) {
	const passed, rest = 3000, 1000 * time.Second / pace.CopyRate
	b := &block{records: []record.View{soleRecord(1)}}
	b.plainBytes, b.lastPosition = 1000, segmentSize+passed
	for grown, want := range map[int64]time.Duration{passed/replayLead - 1: rest, passed / replayLead: 0} {
		synctest.Test(t, func(t *testing.T) {
			var logEnd int64
			r, began := newReplayPace(func() int64 { return logEnd }), time.Now()
			_, err := r.inTurn(t.Context(), 1, func() (*block, error) {
				logEnd += grown
				return b, nil
			})
			if err != nil || time.Since(began) != want {
				t.Errorf("with %d new bytes, the result is %v after %v, want %v", grown, err, time.Since(began), want)
			}
			r.lanes = nil // No turn ever comes.
			if got, err := r.inTurn(t.Context(), 0, func() (*block, error) { return b, nil }); got != b {
				t.Errorf("a seek has the result %v", err)
			}
		})
	}
}

func TestAnUnpacedSourceSeesNoGrowthOfTheLog(t *testing.T) {
	h := newHistory(t, segmentSize)
	h.store("T", 1, 10)
	for _, unpaced := range []bool{false, true} {
		s := NewSource(SourceConfig{Store: h.Store, Tables: h.Tables, Unpaced: unpaced})
		if end := s.loader.pace.logEnd(); (end == 0) != unpaced {
			t.Errorf("with Unpaced %t, the log ends at %d", unpaced, end)
		}
		s.Stop()
	}
}
