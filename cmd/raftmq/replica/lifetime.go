package replica

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
)

// lifetime owns a replica's goroutines and the error that ends it.
type lifetime struct {
	logger hclog.Logger
	ctx    context.Context // ends when the replica stops; requests to other nodes that use it are secured
	cancel context.CancelFunc

	spawning sync.Mutex // A goroutine starts before end waits, or not at all.
	wg       sync.WaitGroup
	failed   chan error
	failOnce sync.Once
}

func newLifetime(ctx context.Context, logger hclog.Logger) *lifetime {
	l := &lifetime{logger: logger, failed: make(chan error, 1)}
	l.ctx, l.cancel = context.WithCancel(ctx)
	return l
}

// Failed delivers the error for which the replica must be shut down.
func (l *lifetime) Failed() <-chan error { return l.failed }

func (l *lifetime) fail(err error) {
	l.failOnce.Do(func() {
		l.logger.Error("fatal, this node stops", "error", err)
		l.failed <- err
	})
}

// spawn runs f on a goroutine that end waits for. It returns false if the replica is stopping.
func (l *lifetime) spawn(f func()) bool {
	l.spawning.Lock()
	defer l.spawning.Unlock()
	if l.ctx.Err() != nil {
		return false
	}
	l.wg.Go(f)
	return true
}

// run is spawn for a function that ends with its context.
func (l *lifetime) run(f func(context.Context)) bool { return l.spawn(func() { f(l.ctx) }) }

// every calls f at once and then at an interval, until the replica stops.
func (l *lifetime) every(interval time.Duration, f func()) {
	l.spawn(func() { await(l.ctx, interval, func() bool { f(); return false }) })
}

// end cancels the context and waits for the goroutines.
func (l *lifetime) end() {
	l.spawning.Lock()
	l.cancel()
	l.spawning.Unlock()
	l.wg.Wait()
}

// await tests a condition at an interval until it holds. It returns false if ctx ends first.
func await(ctx context.Context, interval time.Duration, condition func() bool) bool {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for !condition() {
		select {
		case <-ctx.Done():
			return false
		case <-tick.C:
		}
	}
	return true
}

// signal wakes the loop that waits for c, once for any number of signals.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
