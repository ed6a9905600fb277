package transport

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"raftmq/transport/remoting"

	"golang.org/x/sync/semaphore"
)

const (
	// LargeRequest is the size above which a request needs a Reservation. Smaller ones fit an ordinary read buffer.
	LargeRequest = 64 << 10
	// stallTimeout is the time in which a request with reserved memory must advance by leastProgress, if others wait.
	stallTimeout  = 10 * time.Second
	leastProgress = int64(stallTimeout/time.Second) * remoting.SlowestLink
)

// Memory bounds the bytes of large requests on all ports of a node, from the moment that they are read until they are
// answered. A request that does not fit is not read yet, so TCP slows its sender down.
type Memory struct {
	limit int64
	free  *semaphore.Weighted
	stall time.Duration

	reserved, waiting atomic.Int64
	waits             atomic.Uint64
	// kept are the bytes of large read buffers that connections keep for their next request, at most limit/2.
	kept atomic.Int64
}

// NewMemory returns a Memory of limit bytes. A request that is larger still is read when it is the only one.
func NewMemory(limit int64) *Memory {
	return &Memory{limit: limit, free: semaphore.NewWeighted(limit), stall: stallTimeout}
}

// MemoryStats describes a Memory.
type MemoryStats struct {
	Limit, Reserved int64  // bytes
	Waiting         int64  // requests that wait now
	Waits           uint64 // requests that have had to wait, since the start
}

// Metrics reports the figures by their names as metrics.
func (s MemoryStats) Metrics(gauge, counter func(name, help string, value float64)) {
	gauge("large_requests_bytes", "memory of large requests that are being read or wait for their responses",
		float64(s.Reserved))
	gauge("large_requests_limit_bytes", "memory that large requests may take, an eighth of the node's",
		float64(s.Limit))
	counter("large_request_waits_total", "large requests that had to wait for memory", float64(s.Waits))
}

// Stats returns the present figures.
func (m *Memory) Stats() MemoryStats {
	return MemoryStats{m.limit, m.reserved.Load(), m.waiting.Load(), m.waits.Load()}
}

// Memory returns what bounds the connection's large requests.
func (c *Conn) Memory() *Memory { return c.server.cfg.Memory }

// Reservation is the memory of one request. It is released at the latest when its connection ends.
type Reservation struct {
	memory   *Memory
	bytes    atomic.Int64
	released atomic.Bool
	arrived  atomic.Bool
	watch    atomic.Pointer[time.Timer]
	forget   func() bool // ends the release at the connection's end
}

// Reserve waits until a request of this connection may be read, or until ctx ends. Requests get their turns in order.
// Arrived must follow when the request has been read, and Release when it has been answered.
func (c *Conn) Reserve(ctx context.Context, bytes int) (*Reservation, error) {
	return c.Memory().Reserve(ctx, c, bytes)
}

// Reserve is Conn.Reserve in a Memory of the caller's. For an answer, only Release follows, when it has been written.
func (m *Memory) Reserve(ctx context.Context, c *Conn, bytes int) (*Reservation, error) {
	r, n := &Reservation{memory: m}, min(int64(bytes), m.limit)
	if r.bytes.Store(n); !m.free.TryAcquire(n) {
		m.waits.Add(1)
		m.waiting.Add(1)
		err := m.free.Acquire(ctx, n)
		if m.waiting.Add(-1); err != nil {
			return nil, err
		}
	}
	m.reserved.Add(n)
	r.forget = context.AfterFunc(c.Context(), r.giveBack)
	r.watchFor(c, n)
	return r, nil
}

// watchFor closes a connection whose peer has stopped in the middle of the request while others wait for the memory.
// The bytes that move may belong to other gRPC calls, so they count only up to rest.
func (r *Reservation) watchFor(c *Conn, rest int64) {
	before := c.active.Load()
	r.watch.Store(time.AfterFunc(r.memory.stall, func() {
		switch {
		case r.arrived.Load() || r.released.Load():
		case r.memory.waiting.Load() == 0:
			r.watchFor(c, rest)
		case rest > 0 && int64(c.active.Load()-before) >= leastProgress:
			r.watchFor(c, rest-leastProgress)
		case c.kill(fmt.Errorf("%w: a large request or answer has stalled", ErrConnClosed)):
			c.server.logger.Warn("closed a connection that is too slow for a large request or answer while others wait",
				"peer", c.remote, "bytes", r.bytes.Load())
		}
	}))
}

// Arrived notes that the whole request has been read.
func (r *Reservation) Arrived() {
	r.arrived.Store(true)
	r.watch.Load().Stop()
}

// Release gives the memory back. It may be called more than once, and on nil.
func (r *Reservation) Release() {
	if r != nil {
		r.Arrived()
		r.forget()
		r.giveBack()
	}
}

// Shrink gives back all but some bytes.
func (r *Reservation) Shrink(bytes int) {
	if had := r.bytes.Load(); int64(bytes) < had && r.bytes.CompareAndSwap(had, int64(bytes)) {
		r.memory.release(had - int64(bytes))
	}
}

func (r *Reservation) giveBack() {
	r.released.Store(true)
	r.memory.release(r.bytes.Swap(0))
}

func (m *Memory) release(bytes int64) {
	m.reserved.Add(-bytes)
	m.free.Release(bytes)
}

// reservedTicket releases a Reservation when its request is answered.
type reservedTicket struct {
	reservation *Reservation
	guards      Ticket // may be nil
}

// Answered implements Ticket.
func (t reservedTicket) Answered(code int32, remark string) {
	t.reservation.Release()
	if t.guards != nil {
		t.guards.Answered(code, remark)
	}
}

// awaitMemory runs before each read. It returns when the frame that is being read may take its memory.
func (c *Conn) awaitMemory() (err error) {
	r := &c.reader
	if buffer, _ := r.frames.Room(); r.reservation != nil || buffer <= LargeRequest && r.kept == 0 {
		return nil
	}
	if !c.keepBuffer(r.frames.Size()) {
		r.frames.Shrink(max(LargeRequest, len(r.frames.Pending())))
		r.cmd = remoting.Command{} // It refers to the former buffer.
	}
	if buffer, frame := r.frames.Room(); buffer > LargeRequest && frame > LargeRequest {
		r.reservation, err = c.Reserve(c.Context(), frame)
	}
	return err
}

// keepBuffer reports whether the connection may keep a read buffer of a size between requests.
func (c *Conn) keepBuffer(size int) bool {
	m, r := c.Memory(), &c.reader
	wanted := int64(size)
	if size <= LargeRequest {
		wanted = 0
	}
	total := m.kept.Add(wanted - r.kept)
	if r.kept = wanted; wanted == 0 || total <= m.limit/2 {
		return true
	}
	m.kept.Add(-wanted)
	r.kept = 0
	return false
}
