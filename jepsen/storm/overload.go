package storm

import (
	"context"
	"sync"
	"time"
)

// overload notes the seconds in which this machine had no processor for a process that woke up. No leader lasts while
// its heartbeats wait for one, so these seconds say nothing about the server and do not count towards a stall.
type overload struct {
	began time.Time

	mu      sync.Mutex
	seconds map[int]bool // since began
}

// watch measures how late a short sleep ends, until ctx ends. More than the limit is an overload.
func (o *overload) watch(ctx context.Context, limit time.Duration) {
	const nap = 20 * time.Millisecond
	for ctx.Err() == nil {
		due := time.Now().Add(nap)
		time.Sleep(nap)
		if now := time.Now(); now.Sub(due) > limit {
			o.note(due, now)
		}
	}
}

func (o *overload) second(at time.Time) int { return int(at.Sub(o.began) / time.Second) }

func (o *overload) note(from, to time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.seconds == nil {
		o.seconds = map[int]bool{}
	}
	for s := o.second(from); s <= o.second(to); s++ {
		o.seconds[s] = true
	}
}

// within is for how long the machine was overloaded between two times.
func (o *overload) within(from, to time.Time) (total time.Duration) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for s := o.second(from); s <= o.second(to); s++ {
		if o.seconds[s] {
			total += time.Second
		}
	}
	return min(total, to.Sub(from))
}
