package tier

import (
	"context"
	"sync"
	"time"
)

const (
	// The pause after a failed fetch doubles from firstPause to longestPause.
	firstPause   = 100 * time.Millisecond
	longestPause = 2 * time.Second
	// interestTime is how long a fetch is repeated after its last reader has asked. It covers one long poll.
	interestTime = 30 * time.Second
	// mostFetches bounds the goroutines. A reader beyond that number starts its fetch when it asks again.
	mostFetches = 20_000
)

// fetches runs the work that readers must not wait for (Bucket-Never-Stalls). It is safe for concurrent use.
type fetches struct {
	ctx    context.Context // ends with close
	cancel context.CancelFunc
	wg     sync.WaitGroup
	failed func(error)

	mu      sync.Mutex
	running map[any]*fetch
}

type fetch struct {
	asked time.Time
	err   error // of the last attempt
}

func newFetches(failed func(error)) *fetches {
	f := &fetches{failed: failed, running: map[any]*fetch{}}
	f.ctx, f.cancel = context.WithCancel(context.Background())
	return f
}

// start runs work until it succeeds or nobody asks any more. Calls with an equal key share one run. done may be nil. It
// is called after a success, when a call with the same key would start a new run.
func (f *fetches) start(key any, work func(context.Context) error, done func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if running := f.running[key]; running != nil {
		running.asked = time.Now()
		return
	}
	if f.ctx.Err() != nil || len(f.running) >= mostFetches {
		return
	}
	f.running[key] = &fetch{asked: time.Now()}
	f.wg.Go(func() {
		err := f.repeat(key, work)
		if err == nil && done != nil {
			done()
		}
	})
}

// once is start for work whose failure concerns nobody, such as reading ahead.
func (f *fetches) once(key any, work func(context.Context)) {
	f.start(key, func(ctx context.Context) error {
		work(ctx)
		return nil
	}, nil)
}

func (f *fetches) repeat(key any, work func(context.Context) error) error {
	for pause := firstPause; ; pause = min(2*pause, longestPause) {
		err := work(f.ctx)
		if f.ends(key, err) {
			return err
		}
		f.failed(err)
		select {
		case <-time.After(pause):
		case <-f.ctx.Done():
		}
	}
}

// ends notes the result of an attempt, and reports whether that attempt was the last.
func (f *fetches) ends(key any, err error) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	running := f.running[key]
	running.err = err
	if err != nil && f.ctx.Err() == nil && time.Since(running.asked) < interestTime {
		return false
	}
	delete(f.running, key)
	return true
}

// failing returns how many fetches are being repeated, and the error of one of them.
func (f *fetches) failing() (count int, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, running := range f.running {
		if running.err != nil {
			count++
			err = running.err
		}
	}
	return count, err
}

func (f *fetches) close() {
	f.mu.Lock()
	f.cancel()
	f.mu.Unlock()
	f.wg.Wait()
}
