package flush

import (
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
)

// TimedConfig configures a Timed.
type TimedConfig struct {
	Target     Target
	Interval   time.Duration // flushIntervalCommitLog
	LeastPages int           // flushCommitLogLeastPages: less than that waits for Thorough
	Thorough   time.Duration // flushCommitLogThoroughInterval: a single page is flushed after this time
	// OnError is called once, by the flush goroutine, with the first error of the target. The node should stop.
	OnError func(error)
	Logger  hclog.Logger
}

// Timed is ASYNC_FLUSH: one goroutine that flushes at intervals. It has no waiters.
type Timed struct {
	flusher
	cfg      TimedConfig
	stop     chan struct{}
	once     sync.Once
	joined   sync.WaitGroup
	closeErr error
}

// NewTimed starts the service. Close ends it.
func NewTimed(cfg TimedConfig) *Timed {
	t := &Timed{flusher: newFlusher(cfg.Target, cfg.OnError, cfg.Logger), cfg: cfg, stop: make(chan struct{})}
	t.joined.Go(t.loop)
	return t
}

// Stats returns a snapshot.
func (t *Timed) Stats() Stats { return t.stats() }

// Close flushes once more and ends the goroutine. It returns the first error of the target.
func (t *Timed) Close() error {
	t.once.Do(func() { close(t.stop) })
	t.joined.Wait()
	return t.closeErr
}

func (t *Timed) loop() {
	ticker := time.NewTicker(t.cfg.Interval)
	defer ticker.Stop()
	lastThorough := time.Now()
	for {
		select {
		case <-t.stop:
			_, t.closeErr = t.flush(0)
			return
		case now := <-ticker.C:
			pages := t.cfg.LeastPages
			if now.Sub(lastThorough) >= t.cfg.Thorough {
				lastThorough, pages = now, 0
			}
			// After a failure this only returns the first error, which OnError has reported
			// already.
			_, _ = t.flush(pages)
		}
	}
}
