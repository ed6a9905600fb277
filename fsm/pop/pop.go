// Package pop is the engine of POP consumption, for remoting and gRPC alike. On the leader it chooses the messages of a
// receive, lets receives wait, and delivers again what was not acknowledged in time. It keeps nothing that must
// survive: each delivery, acknowledgement and deadline is a command of package inflight, and is answered when it is
// applied. DESIGN.md gives the reasons.
//
// Invariants: an acknowledged message is not delivered again; a message is with one consumer at a time; a message that
// is not acknowledged comes again or becomes a dead letter, once; Views-Are-Counted (Batch.Release).
package pop

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"raftmq/fsm/arrivals"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/fsm/pop/inflight"
	"raftmq/fsm/queues"

	"github.com/hashicorp/go-hclog"
)

// Limits.
const (
	// MaxMessages is the most messages of one receive.
	MaxMessages = 32
	// MaxHandles is the most handles of one call.
	MaxHandles = 1024
	// MaxInvisible is the longest time for which one call makes a message invisible.
	MaxInvisible = 24 * time.Hour
	// MaxUnfinished is the most unfinished messages of a group in one queue, without those that wait for their retry;
	// beyond it, the queue gives no new messages. While all groups together have MaxUnfinishedTotal, each queue is
	// limited to one batch instead. From twice that number on, waiting retries count towards that batch.
	MaxUnfinished      = 10_000
	MaxUnfinishedTotal = 1_000_000
	// MaxWaiting is the most receives of a group in one topic, and MaxWaitingTotal the most of all groups.
	MaxWaiting      = 1024
	MaxWaitingTotal = 20_000
)

// Errors, beside ErrHandle and those of Config.Propose.
var (
	// ErrStale means that a handle's time is over, or that its message was acknowledged or delivered again.
	ErrStale = errors.New("the receipt handle is no longer valid")
	// ErrLimit means that a number in a request is out of range.
	ErrLimit = errors.New("the request is out of range")
	// ErrTooManyWaiting means that a receive would exceed MaxWaiting or MaxWaitingTotal.
	ErrTooManyWaiting = errors.New("too many receives are waiting")
	// ErrReleased ends a receive that waited when Release was called.
	ErrReleased = errors.New("the receive must continue at the next leader")
	// ErrNoCopy means that a dead letter cannot be stored, because it or its topic's name is too long.
	ErrNoCopy = errors.New("the message cannot be stored as a dead letter")
)

// Store is what an Engine needs of store.Store beside the messages, which it reads through Config.Queues.
type Store interface {
	SegmentSize() int64
	OnArrival(func(topic []byte, queueID int32, next, tagsCode int64))
}

// Config of an Engine.
type Config struct {
	Store  Store
	Queues *queues.Reader
	Tables *metadata.Tables
	// Streams is needed only from command.LevelLite on.
	Streams Streams
	command.Proposer
	// CommandBytes and MaxUnfinished replace expireBytes and the constant MaxUnfinished, unless they are 0.
	CommandBytes, MaxUnfinished int
	// EnsureTopic makes sure that a retry topic or a dead letter topic exists before the next command is applied.
	EnsureTopic func(name string) error
	// Pace calls a look's Read once, and may let it wait first. If ctx ends meanwhile, it returns that error instead.
	// It may be nil.
	Pace func(ctx context.Context, l Look) error
	// Delivered is called with the messages that a receive took from a queue. It may be nil.
	Delivered func(k inflight.Key, messages []Message)
	// Copied is told how many copies were stored in a retry topic or among the dead letters. It may be nil.
	Copied func(of inflight.Subscription, to string, messages, bytes int)
	// StoreHost is this node as the records that it builds name it.
	StoreHost netip.AddrPort
	Now       func() time.Time
	Logger    hclog.Logger
}

// Engine serves POP on the leader. Any goroutine may call its methods.
type Engine struct {
	cfg   Config
	state *inflight.State
	inbox *arrivals.Inbox
	// doubtfulUntil is when Run has begun, or when it has last seen the clock step forward, in Unix milliseconds.
	doubtfulUntil atomic.Int64

	mu       sync.Mutex
	topics   map[string][]*subscription // that have receives, under the name of their topic and of their retry topic
	released chan struct{}              // Release closes and replaces it
	receives atomic.Int64               // changes with mu held

	delivered, acked, stale, retried, deadLetters, lost atomic.Uint64
}

// New returns an engine that listens for arrivals. Run must run while this node leads.
func New(cfg Config) *Engine {
	cfg.CommandBytes = cmp.Or(cfg.CommandBytes, expireBytes)
	cfg.MaxUnfinished = cmp.Or(cfg.MaxUnfinished, MaxUnfinished)
	e := &Engine{cfg: cfg, state: cfg.Tables.Pop, topics: map[string][]*subscription{}, released: make(chan struct{})}
	e.inbox = arrivals.NewInbox()
	cfg.Store.OnArrival(e.arrived)
	return e
}

// Stats are counters since the start, and gauges.
type Stats struct {
	Delivered, Acked, Stale, Retried, DeadLetters, Lost uint64
	Receives, Unfinished                                int64
}

// Metrics reports the figures by their names as metrics.
func (s Stats) Metrics(gauge, counter func(name, help string, value float64)) {
	counter("pop_delivered_messages_total", "messages that this node has handed to POP consumers as leader",
		float64(s.Delivered))
	counter("pop_acknowledged_messages_total", "acknowledgements that came in time", float64(s.Acked))
	counter("pop_stale_acknowledgements_total", "acknowledgements that came after the invisible time", float64(s.Stale))
	counter("pop_retried_messages_total", "unacknowledged messages that were copied to a retry topic",
		float64(s.Retried))
	counter("pop_dead_letters_total", "popped messages that became dead letters", float64(s.DeadLetters))
	counter("pop_lost_messages_total", "unacknowledged messages that were deleted before they could be redelivered",
		float64(s.Lost))
	gauge("pop_unfinished_messages", "messages that are with POP consumers or wait behind those of their message group",
		float64(s.Unfinished))
	gauge("pop_receives", "receives that this node serves or lets wait", float64(s.Receives))
}

// Stats returns the present figures.
func (e *Engine) Stats() Stats {
	return Stats{
		Delivered:   e.delivered.Load(),
		Acked:       e.acked.Load(),
		Stale:       e.stale.Load(),
		Retried:     e.retried.Load(),
		DeadLetters: e.deadLetters.Load(),
		Lost:        e.lost.Load(),
		Receives:    e.receives.Load(),
		Unfinished:  int64(e.state.Entries()),
	}
}

func (e *Engine) head(group, topic string) inflight.Head {
	return inflight.Head{Subscription: inflight.Subscription{Topic: topic, Group: group}, Now: e.cfg.Now().UnixMilli()}
}

// Ack finishes messages, and calls done once, perhaps before it returns. stale[i] means that handles[i] had no effect,
// and that its message may come again. A repeated acknowledgement is not stale while the handle's time lasts.
func (e *Engine) Ack(group, topic string, handles []Handle, done func(stale []bool, err error)) {
	refs, err := e.refsOf(handles)
	if err != nil {
		done(nil, err)
		return
	}
	a := inflight.Ack{Head: e.head(group, topic), Refs: refs}
	for i, r := range refs {
		if r.Stream != 0 {
			refs[i].Passed = e.cfg.Streams.Passed(inflight.StreamKey(a.Subscription, r.Stream), r.Offset)
		}
	}
	ordered := slices.ContainsFunc(handles, func(h Handle) bool { return h.Ordered })
	e.propose(a.Encode, len(refs), func(stale []bool, n int, err error) {
		if err == nil {
			e.acked.Add(uint64(len(refs) - n))
			e.stale.Add(uint64(n))
			e.wakeFor(a.Subscription, func(r *Request) bool { return ordered || r.Ordered })
		}
		done(stale, err)
	})
}

// Extend makes messages visible again after d from now, and calls done as Ack does. Their handles stay valid. With 0 it
// gives them back, which uses no attempt.
func (e *Engine) Extend(group, topic string, handles []Handle, d time.Duration, done func(stale []bool, err error)) {
	x := inflight.Change{Head: e.head(group, topic)}
	if d == 0 {
		x.Why = e.reason(Change{Suspend: true})
	}
	e.change(x, handles, d, done)
}

// Change is a consumer's request for another invisible time.
type Change struct {
	Invisible time.Duration
	// Failed means that the consumer returns the message for a retry.
	Failed bool
	// Suspend takes the delivery back: the message comes again with the same attempt.
	Suspend bool
	// Replaces makes the old handle of a FIFO message void, as that of any other. RocketMQ's clients may keep using it.
	Replaces bool
	// Asked is when the node that has the consumer got the request, in Unix milliseconds; 0 means now. It becomes the
	// pop time of the new handle, so all attempts of one request give the same handle.
	Asked int64
	// Repeated means that an earlier attempt may have been applied.
	Repeated bool
}

// maxAskedAhead is how far Change.Asked may be ahead of the leader's clock. The next delivery of a FIFO message is
// never earlier than its pop time.
const maxAskedAhead = time.Minute

// Change makes a message visible again after a time from now, and calls done once with the handle that replaces h.
func (e *Engine) Change(group, topic string, h Handle, c Change, done func(Handle, error)) {
	head, next, d := e.head(group, topic), h, c.Invisible.Milliseconds()
	handles := []Handle{h}
	next.Invisible = max(0, head.Now+d-h.PopTime)
	if !h.Ordered || c.Replaces {
		if c.Asked <= 0 || c.Asked > head.Now+maxAskedAhead.Milliseconds() {
			c.Asked = head.Now
		}
		next.PopTime = max(c.Asked, h.PopTime+1)
		if next.Invisible = max(0, min(d, head.Now+d-next.PopTime)); c.Repeated {
			handles = []Handle{next, h} // in this order, at most one of them is valid
		}
	}
	x := inflight.Change{Head: head, PopTime: next.PopTime, Why: e.reason(c)}
	e.change(x, handles, c.Invisible, func(stale []bool, err error) {
		if err == nil && !slices.Contains(stale, false) {
			err = ErrStale
		}
		if err != nil {
			next = h
		}
		done(next, err)
	})
}

// reason returns the reason of a change, as far as the cluster's level can record it.
func (e *Engine) reason(c Change) inflight.Reason {
	switch all := e.cfg.Tables.Level() >= command.LevelAccounted; {
	case c.Suspend && all:
		return inflight.Suspended
	case c.Failed:
		return inflight.Failed
	case all:
		return inflight.Postponed
	}
	return inflight.Renewed
}

func (e *Engine) change(x inflight.Change, handles []Handle, d time.Duration, done func([]bool, error)) {
	refs, err := e.refsOf(handles)
	if err == nil {
		err = checkInvisible(d)
	}
	if err != nil {
		done(nil, err)
		return
	}
	x.Deadline, x.Refs = x.Now+d.Milliseconds(), refs
	e.propose(x.Encode, len(refs), func(stale []bool, _ int, err error) { done(stale, err) })
}

func checkInvisible(d time.Duration) error {
	if d < 0 || d > MaxInvisible {
		return fmt.Errorf("%w: the invisible time is %v, allowed is 0 to %v", ErrLimit, d, MaxInvisible)
	}
	return nil
}

// propose proposes a command of some handles, and tells done which of them, and how many, were stale.
func (e *Engine) propose(encode func([]byte, int64) []byte, handles int, done func(stale []bool, n int, err error)) {
	applied := func(_ command.Result, err error) {
		stale := make([]bool, handles)
		refusal, ok := err.(*inflight.Stale)
		if !ok {
			done(stale, 0, err)
			return
		}
		for _, i := range refusal.At {
			stale[i] = true
		}
		done(stale, len(refusal.At), nil)
	}
	if err := e.cfg.Propose(&command.Proposal{Encode: encode, Applied: applied}); err != nil {
		done(nil, 0, err)
	}
}

// Await makes a blocking call of one that takes a function for its result, such as Ack.
func Await[T any](ctx context.Context, call func(done func(T, error))) (T, error) {
	type outcome struct {
		value T
		err   error
	}
	done := make(chan outcome, 1)
	call(func(v T, err error) { done <- outcome{v, err} })
	select {
	case o := <-done:
		return o.value, o.err
	case <-ctx.Done():
		var none T
		return none, ctx.Err()
	}
}
