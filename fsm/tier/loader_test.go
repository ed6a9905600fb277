package tier

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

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
