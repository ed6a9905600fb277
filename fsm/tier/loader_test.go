package tier

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
)

func TestOneReadIsPatientAfterManyTimeouts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := &memoryBucket{}
		bucket.hangs.Store(true)
		l := newLoader(metadata.New(), bucket, 0, func() int64 { return 0 })
		for i := range 2*patientEvery + 2 {
			began, want := time.Now(), requestTime+2*time.Second
			if i > 0 && i%patientEvery == 0 {
				want = patientTime + 2*time.Second
			}
			_, err := l.download(t.Context(), frame{extent: extent{length: 2 * slowestRate}})
			if !errors.Is(err, context.DeadlineExceeded) || time.Since(began) != want {
				t.Errorf("read %d ends with %v after %v, want %v", i, err, time.Since(began), want)
			}
		}
		if reads, failed := l.reads.Load(), l.failedReads.Load(); reads != 2*patientEvery+2 || failed != reads {
			t.Errorf("%d of %d reads count as failed", failed, reads)
		}
	})
}

func TestADownloadIsCheckedAndCounted(t *testing.T) {
	withArchive(t, func(a *archive) {
		f, s := indexFrame(a.move(queueT)), a.source(0)
		for _, want := range []error{nil, ErrDamaged} {
			a.bucket.damages.Store(want != nil)
			if _, err := s.loader.download(a.t.Context(), f); !errors.Is(err, want) {
				a.t.Errorf("the result is %v, want %v", err, want)
			}
		}
		want := ReadStats{Requests: 2, FailedRequests: 1, Bytes: 2 * uint64(f.length)}
		if got := s.ReadStats(); got != want {
			a.t.Errorf("the figures are %+v, want %+v", got, want)
		}
	})
}

func TestADownloadEvictsTheFramesOfDroppedSegments(t *testing.T) {
	withArchive(t, func(a *archive) {
		rows, l := []command.TieredSegment{a.move(queueT), a.move(queueT), a.move(queueT)}, a.source(1<<20).loader
		load := func(row command.TieredSegment) {
			_, err := l.index(a.t.Context(), row)
			a.must(err)
		}
		load(rows[0])
		a.giveUp(0, 1, rows[0].From)
		load(rows[1])
		if l.cache.get(indexFrame(rows[0])) != nil || l.cache.get(indexFrame(rows[1])) == nil {
			a.t.Errorf("the cache has %v, want only the second index", l.cache.entries)
		}
		a.giveUp(1, 3, rows[1].From, rows[2].From)
		load(rows[2]) // The last row may be dropped during a download.
	})
}
