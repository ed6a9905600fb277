package pace

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestJobRestsUntilItIsDue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		job := Job{Rate: Slice, Due: began.Add(1500 * time.Millisecond)}
		for i, want := range []time.Duration{1000, 1500, 1500} {
			job.Rest(nil, Slice)
			if got := time.Since(began); got != want*time.Millisecond {
				t.Errorf("rest %d ends after %v, want %d ms", i, got, want)
			}
		}
	})
}

// In simulated time, a copy could read 500 MiB/s from a log that grows by whole messages.
func TestCopyYieldsToMessagesAndNeverFallsBehind(t *testing.T) {
	const mib, pieces, readTime = 1 << 20, 5000, 2 * time.Millisecond
	for _, c := range []struct {
		name              string
		messagesPerSecond float64 // of 1 KiB
		slowest, fastest  float64 // MiB/s of the copy
	}{
		{"idle", 0, 500, 500},
		{"rare messages", 2, 450, 500},
		{"steady load", 10 << 10, 50, 64},
		{"heavy load", 50 << 10, 149, 160},
		{"more load than the copy can outrun", 200 << 10, 495, 500},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var copying Copy
				began := time.Now()
				for range pieces {
					time.Sleep(readTime)
					copying.Note(mib, 1<<40+int64(time.Since(began).Seconds()*c.messagesPerSecond)<<10)
					copying.Job().Rest(nil, mib)
				}
				if rate := pieces / time.Since(began).Seconds(); rate < c.slowest || rate > c.fastest {
					t.Errorf("the copy read %.1f MiB/s, want %v to %v", rate, c.slowest, c.fastest)
				}
			})
		})
	}
}
