package fsm

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"raftmq/commitlog/store"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/time/rate"
)

// LogSource is a peer's commit log. Its own checksums are verified before bytes are returned.
type LogSource interface {
	// Range returns bytes from off on, at most n, fewer at the log's end.
	// It fails with ErrSourceOutside if the peer does not have the bytes.
	Range(ctx context.Context, off, n int64) ([]byte, error)
	// Sum is the CRC-32C over [from, to) as the peer applied it, and the first offset that the peer
	// has. ErrSourceOutside as above; low is set then too.
	Sum(ctx context.Context, from, to int64) (sum uint32, low int64, err error)
	// Close releases the segments that the peer keeps for this node.
	Close() error
}

// Errors of catching up.
var (
	// ErrSourceOutside is a LogSource's.
	ErrSourceOutside = errors.New("fsm: the peer's log does not have these bytes")
	// ErrNotYet: the snapshot cannot be installed before its log bytes have been fetched, which is
	// in progress; retry.
	ErrNotYet = errors.New("fsm: catching up")
	// ErrCatchUpClosed: this node is stopping.
	ErrCatchUpClosed = errors.New("fsm: catch-up is closed")

	errOtherBytes = errors.New("fsm: fetched bytes are not what the peer has applied")
)

// CatchUpConfig of NewCatchUp. Zero values take the defaults in parentheses.
type CatchUpConfig struct {
	Store   Store
	Staging *store.Staging
	// Dial reaches a node's commit log.
	Dial func(ctx context.Context, nodeID string) (LogSource, error)
	// MayReplace is asked when this node's log differs from the leader's in [from, to). With an error
	// the log stays as it is, and the transfer is tried again later. nil: it is always replaced.
	MayReplace func(ctx context.Context, leader string, from, to int64) error
	// Rate is how many bytes per second are fetched at most; 0 means no limit.
	Rate int64
	// Piece is how many bytes are asked for at once (1 MiB).
	Piece int64
	// Hold is how long Receive waits before it returns ErrNotYet (2 s).
	Hold time.Duration
	// Retry is the pause after a failure (1 s); Interest is how long a transfer continues after the
	// leader's last request for it (30 s).
	Retry, Interest time.Duration
	// ProgressEvery is how often progress is logged (10 s).
	ProgressEvery time.Duration
	Logger        hclog.Logger
}

func (c *CatchUpConfig) ensureDefaults() {
	c.Hold = cmp.Or(c.Hold, 2*time.Second)
	c.Retry = cmp.Or(c.Retry, time.Second)
	c.Interest = cmp.Or(c.Interest, 30*time.Second)
	c.ProgressEvery = cmp.Or(c.ProgressEvery, 10*time.Second)
	c.Piece = cmp.Or(c.Piece, 1<<20)
	c.Logger = cmp.Or(c.Logger, hclog.NewNullLogger())
}

// CatchUp fetches the log bytes that a snapshot needs and this node lacks, before the snapshot is
// passed to Raft. Raft's main goroutine and the FSM's are not blocked meanwhile: the node follows,
// votes and serves the messages that it has.
//
//	leader's snapshot (a head) → Receive ──► transfer: plan, fetch into Staging, compare, seal
//	                               │ ErrNotYet while it runs
//	                               └ nil: the snapshot may be stored and restored (FSM.install takes the bytes)
//
// Bytes that the node has already are compared with the leader's checksums before they are used; a
// log that differs is replaced as a whole. Staged bytes survive lost connections, restarts and
// leader changes, and are compared in the same way before the transfer continues.
type CatchUp struct {
	cfg    CatchUpConfig
	cancel context.CancelFunc
	ctx    context.Context
	wg     sync.WaitGroup

	staging sync.Mutex // held while a transfer or an installation changes Staging

	mu         sync.Mutex
	transfer   *transfer // guarded by mu, as what follows
	installing chan struct{}
	total      int64 // bytes fetched since start
	closed     bool
}

// NewCatchUp returns a CatchUp without a transfer. The caller must close it.
func NewCatchUp(cfg CatchUpConfig) *CatchUp {
	cfg.ensureDefaults()
	c := &CatchUp{cfg: cfg}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	return c
}

// Close ends a transfer or an installation. Staged bytes are kept. Call it before Raft is closed,
// which waits for the FSM.
func (c *CatchUp) Close() error {
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	c.cancel()
	c.wg.Wait()
	c.staging.Lock()
	defer c.staging.Unlock()
	return c.cfg.Staging.Close()
}

// Receive accepts a leader's snapshot. nil: all its log bytes are on this node. ErrNotYet: they are
// being fetched; the caller retries with this snapshot or a newer one. It returns within Hold.
func (c *CatchUp) Receive(ctx context.Context, leader string, snapshot []byte) error {
	h, _, err := readHead(bytes.NewReader(snapshot))
	if err != nil {
		return err
	}
	hold := time.NewTimer(c.cfg.Hold)
	defer hold.Stop()
	var t *transfer
	for t == nil {
		var wait <-chan struct{}
		if t, wait, err = c.transferFor(leader, h); err != nil {
			return err
		}
		if t != nil {
			wait = t.done
		}
		select {
		case <-wait:
		case <-hold.C:
			return ErrNotYet
		case <-ctx.Done():
			return ErrNotYet
		}
	}
	if t.err != nil {
		return fmt.Errorf("%w: %w", ErrNotYet, t.err)
	}
	return nil
}

// transferFor is the transfer for a snapshot; a new one if there is another or none. nil: wait first.
func (c *CatchUp) transferFor(leader string, h *head) (t *transfer, wait <-chan struct{}, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch t := c.transfer; {
	case c.closed:
		return nil, nil, ErrCatchUpClosed
	case c.installing != nil:
		return nil, c.installing, nil
	case t != nil && t.leader == leader && t.head.Applied == h.Applied && t.head.Term == h.Term && !t.failed():
		t.asked = time.Now()
		return t, nil, nil
	case t != nil && !t.ended():
		t.cancel()
		return nil, t.done, nil
	}
	t = &transfer{
		owner:  c,
		piece:  c.cfg.Piece,
		limit:  rate.NewLimiter(cmp.Or(rate.Limit(c.cfg.Rate), rate.Inf), int(c.cfg.Piece)),
		leader: leader,
		head:   h,
		began:  time.Now(),
		asked:  time.Now(),
		done:   make(chan struct{}),
	}
	var ctx context.Context
	ctx, t.cancel = context.WithCancel(c.ctx)
	c.transfer = t
	c.wg.Go(func() {
		defer close(t.done)
		defer t.cancel()
		t.err = t.run(ctx)
	})
	return t, nil, nil
}

// hasTransfer reports whether a leader has sent a snapshot since the start or since the end of the last installation.
func (c *CatchUp) hasTransfer() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.transfer != nil
}

// beginInstall gives the staged bytes to the FSM until end is called.
func (c *CatchUp) beginInstall() (end func()) {
	c.mu.Lock()
	t, done := c.transfer, make(chan struct{})
	c.installing = done
	c.mu.Unlock()
	return c.takeStaging(t, done)
}

// overtake drops a transfer and its staged bytes when entries have taken this node past their
// snapshot, as when the next leader's Raft log reaches further back. It does not wait.
func (c *CatchUp) overtake(applied uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	t := c.transfer
	seal, pending := c.cfg.Staging.Sealed()
	index := seal.RaftIndex
	if t != nil {
		index, pending = t.head.Applied, true
	}
	if !pending || index >= applied || c.closed || c.installing != nil {
		return
	}
	done := make(chan struct{})
	c.installing = done
	c.wg.Go(func() {
		defer c.takeStaging(t, done)()
		if err := c.cfg.Staging.Clear(); err != nil {
			c.cfg.Logger.Warn("could not remove fetched log bytes that are no longer needed", "error", err)
		}
	})
}

// takeStaging ends a transfer and holds Staging until end is called. done is c.installing.
func (c *CatchUp) takeStaging(t *transfer, done chan struct{}) (end func()) {
	if t != nil {
		t.cancel()
		<-t.done
	}
	c.staging.Lock()
	return func() {
		c.staging.Unlock()
		c.mu.Lock()
		defer c.mu.Unlock()
		c.installing = nil
		c.transfer = nil
		close(done)
	}
}

// CatchUpStatus says how far a transfer is.
type CatchUpStatus struct {
	// State is "" without a transfer, else comparing, fetching, waiting (after a failure), fetched
	// (to be installed), installing.
	State    string
	Leader   string // id of the node that the bytes come from
	Began    time.Time
	From, To int64 // log bytes that this node lacks, or replaces (Replaces)
	At       int64 // they have been fetched up to here
	Replaces bool
	// Fetched are bytes of this transfer, without those that were staged before; BytesPerSecond is the pace lately.
	Fetched        int64
	BytesPerSecond float64
	Problem        string // of the last failure, "" when the transfer continues
	Total          int64  // bytes fetched since the start of the process
}

// Metrics reports the figures by their names as metrics.
func (s CatchUpStatus) Metrics(gauge, counter func(name, help string, value float64)) {
	counter("catch_up_fetched_bytes_total", "log bytes fetched from leaders by this node because it was far behind",
		float64(s.Total))
	gauge("catch_up_remaining_bytes", "log bytes that this node still has to fetch",
		float64(max(s.To-max(s.At, s.From), 0)))
}

// Status may be called from any goroutine.
func (c *CatchUp) Status() CatchUpStatus {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := CatchUpStatus{Total: c.total}
	if t := c.transfer; t != nil {
		s = t.progress
		s.Leader, s.Began, s.Total = t.leader, t.began, c.total
		if t.ended() && t.err != nil {
			s.State, s.Problem = "waiting", t.err.Error()
		}
	}
	if c.installing != nil {
		s.State = "installing"
	}
	return s
}
