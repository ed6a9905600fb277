package gateway

import (
	"context"
	"errors"
	"os"
	"sync/atomic"
	"time"

	"raftmq/transport/remoting"

	"golang.org/x/sync/semaphore"
)

const (
	// poolBytes is the size of each part of memory. It holds two frames of the largest size.
	poolBytes = 2*remoting.MaxFrameSize + 1<<20
	// stallTimeout is the time in which a frame must advance by bufferSize while other frames wait for its memory.
	stallTimeout = 10 * time.Second
)

var errStalled = errors.New("a frame has stalled")

// memory bounds the frames that the gateway holds for one port, so that no broker group waits for another broker group.
// A frame that does not fit is not read yet, so TCP slows its sender down. The parts are separate, so that no response
// waits for a request, and no small request for a large request.
type memory struct{ smallRequests, largeRequests, largeResponses *pool }

func newMemory() memory { return memory{newPool(), newPool(), newPool()} }

// heldBytes returns how much of all pools is in use.
func (g *Gateway) heldBytes() int64 {
	c := g.cluster
	c.mu.Lock()
	defer c.mu.Unlock()
	held := g.heartbeats.used.Load()
	for _, d := range append(c.brokerGroupsLocked(), c.names) {
		m := d.memory
		held += m.smallRequests.used.Load() + m.largeRequests.used.Load() + m.largeResponses.used.Load()
	}
	return held
}

// pool is one part of memory.
type pool struct {
	free          *semaphore.Weighted
	used, waiting atomic.Int64
}

func newPool() *pool { return &pool{free: semaphore.NewWeighted(poolBytes)} }

func (p *pool) take(ctx context.Context, bytes int) error {
	p.waiting.Add(1)
	defer p.waiting.Add(-1)
	err := p.free.Acquire(ctx, int64(bytes))
	if err == nil {
		p.used.Add(int64(bytes))
	}
	return err
}

func (p *pool) tryTake(bytes int) bool {
	ok := p.free.TryAcquire(int64(bytes))
	if ok {
		p.used.Add(int64(bytes))
	}
	return ok
}

func (p *pool) give(bytes int) {
	p.used.Add(-int64(bytes))
	p.free.Release(int64(bytes))
}

// transfer reads or writes bytes that may hold memory of this pool. move continues until it is done or its deadline has
// passed. A transfer may take any time while it advances. If no other frame waits, it may also pause for idleTimeout.
func (p *pool) transfer(rest []byte, move func(rest []byte, deadline time.Time) (int, error)) error {
	for paused := time.Duration(0); ; {
		n, err := move(rest, time.Now().Add(stallTimeout))
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			return err
		}
		rest = rest[n:]
		paused += stallTimeout
		if n > 0 {
			paused = 0
		}
		if paused >= idleTimeout || n < bufferSize && p.waiting.Load() > 0 {
			return errStalled
		}
	}
}
