// Package pace lets background work yield to commits. A commit waits for whatever occupies the disk or the processors,
// so a job works on one small slice at a time, and rests in between. A job that would finish too late does not rest.
package pace

import "time"

// Slice is how many bytes a job handles between two rests.
const Slice = 256 << 10

// Job is the pace of one background job. The zero Job never rests.
type Job struct {
	// Rate is the bytes per second that the job stays below while it is on time.
	Rate int64
	// The job works at full speed from Due on, and while Late returns true. Both are optional.
	Due  time.Time
	Late func() bool
}

// Rest follows the work on so many bytes. It returns early when stop is closed.
func (j Job) Rest(stop <-chan struct{}, bytes int) {
	if j.Rate == 0 || j.Late != nil && j.Late() {
		return
	}
	rest := time.Duration(bytes) * time.Second / time.Duration(j.Rate)
	if !j.Due.IsZero() {
		rest = min(rest, time.Until(j.Due))
	}
	select {
	case <-stop:
	case <-time.After(rest):
	}
}
