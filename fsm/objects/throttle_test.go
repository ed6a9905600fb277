package objects

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/commitlog/pace"
)

func TestAThrottledReaderRestsBetweenItsSlices(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, began := Throttle(t.Context(), pace.Job{Rate: pace.Slice}), time.Now()
		n, err := io.Copy(io.Discard, ThrottledReader(ctx, make([]byte, 3*pace.Slice)))
		if n != 3*pace.Slice || err != nil || time.Since(began) != 2*time.Second {
			t.Errorf("%d bytes are read in %v, want three slices with two rests: %v", n, time.Since(began), err)
		}
	})
}
