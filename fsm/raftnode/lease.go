package raftnode

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"raftmq/commitlog/platform"
	"raftmq/fsm/raftlog"

	"github.com/hashicorp/raft"
)

// Lease-Before-Answer: State.Ready is what Raft's loop knew when it last ran. A leader whose
// process was paused, or whose machine was suspended, is still Ready until the loop runs again, and
// another leader may have accepted writes meanwhile. So a value that must not be outdated is
// returned only if Certain is true, or Confirm succeeds, after the value was read.

// lease is until when no other node can lead. A voter that has answered a leader's call grants no
// other node its vote for its own HeartbeatTimeout after it got that call (Raft refuses votes while
// it hears a leader, and voteGuard does after a restart). While a majority has answered calls that
// began less than that ago, no other node can be elected.
type lease struct {
	length time.Duration        // the longest time that one answer can extend the lease by
	clock  func() time.Duration // time that continues while the machine sleeps
	// voters are the other voters of the latest configuration, and whether this node is one.
	voters func() (others []raft.ServerID, self bool)

	granted atomic.Pointer[grant]

	mu    sync.Mutex
	term  uint64                          // guarded by mu
	asked map[raft.ServerID]time.Duration // guarded by mu: when the newest call that was answered began
	bound map[raft.ServerID]time.Duration // guarded by mu: until when the voter votes for no other node
	// guarded by mu: a majority has answered calls that began then or later; negative for none
	heard   time.Duration
	void    uint64        // guarded by mu: the term in which a transfer was tried
	changed chan struct{} // guarded by mu: closed when heard grows; nil: no waiter
}

// grant is what a majority has granted.
type grant struct {
	term  uint64
	until time.Duration
}

func newLease(length time.Duration, voters func() ([]raft.ServerID, bool)) *lease {
	return &lease{
		length: length,
		clock:  platform.SinceBoot,
		voters: voters,
		heard:  -1,
		asked:  map[raft.ServerID]time.Duration{},
		bound:  map[raft.ServerID]time.Duration{},
	}
}

// leaseOf is how much of a voter's heartbeat timeout a lease uses: clocks do not run at the same speed.
func leaseOf(heartbeatTimeout time.Duration) time.Duration { return heartbeatTimeout * 15 / 16 }

// answered records that a voter has accepted this node as its leader in a term, in answer to a call
// that began at asked. timeout is the voter's HeartbeatTimeout, 0 when it is not known: then the
// answer confirms the leader and extends no lease.
func (l *lease) answered(id raft.ServerID, term uint64, asked, timeout time.Duration) {
	others, self := l.voters()
	l.mu.Lock()
	defer l.mu.Unlock()
	if term < l.term {
		return
	}
	if term > l.term {
		l.term, l.heard = term, -1
		clear(l.asked)
		clear(l.bound)
	}
	l.asked[id] = max(l.asked[id], asked)
	l.bound[id] = max(l.bound[id], asked+min(l.length, leaseOf(timeout)))
	need := len(others)/2 + 1
	if self {
		need = (len(others) + 1) / 2
	}
	heard, ok := reachedBy(need, others, l.asked)
	if !ok {
		return
	}
	if l.heard = heard; l.changed != nil {
		close(l.changed)
		l.changed = nil
	}
	if until, _ := reachedBy(need, others, l.bound); l.void != term {
		l.granted.Store(&grant{term: term, until: until})
	}
}

// reachedBy is the time that as many voters as needed have reached; not ok: fewer have any.
func reachedBy(
	need int, voters []raft.ServerID, times map[raft.ServerID]time.Duration,
) (at time.Duration, ok bool) {
	reached := make([]time.Duration, 0, 8)
	for _, id := range voters {
		if at, ok := times[id]; ok {
			reached = append(reached, at)
		}
	}
	if need == 0 || len(reached) < need {
		return 0, false
	}
	slices.SortFunc(reached, func(a, b time.Duration) int { return cmp.Compare(b, a) })
	return reached[need-1], true
}

// confirmed reports whether a majority has answered calls of a term that began at since or later;
// if not, changed is closed when another one has been answered.
func (l *lease) confirmed(term uint64, since time.Duration) (ok bool, changed <-chan struct{}) {
	others, self := l.voters()
	l.mu.Lock()
	defer l.mu.Unlock()
	if self && len(others) == 0 || l.term == term && l.heard >= since {
		return true, nil
	}
	if l.changed == nil {
		l.changed = make(chan struct{})
	}
	return false, l.changed
}

// revoke ends the lease of a term for good: its leader starts a transfer, and voters may elect the
// target even if the transfer seems to fail.
func (l *lease) revoke(term uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.void = max(l.void, term)
	l.granted.Store(nil)
}

// holds reports whether no other node can have been elected since this node was elected in term.
func (l *lease) holds(term uint64) bool {
	if g := l.granted.Load(); g != nil {
		return g.term == term && l.clock() < g.until
	}
	others, self := l.voters()
	return self && len(others) == 0 // there is no other voter, so no other node can be elected
}

// Certain reports whether this node is Ready and no other node can have led in its place until now.
// It is cheap (one clock reading) and false when a majority has not answered for most of
// HeartbeatTimeout, even if this node still leads: then use Confirm.
//
// The lease binds the other voters. This node votes for another one only after Raft has stepped down, which State
// says later.
func (n *Node) Certain() bool {
	s := n.State()
	return s.Ready && n.lease.holds(s.Term) && n.leadsIn(s.Term)
}

// Confirm waits until a majority has answered calls that began after it was called, and returns nil
// then: what was read before, while this node was Ready, was not old. ErrNotLeader when this node
// no longer leads, or ctx's error.
//
// Raft's own VerifyLeader is not sufficient: it counts answers to earlier calls, and a process that
// was paused has such answers waiting. It is called all the same, since it makes Raft send
// heartbeats at once.
func (n *Node) Confirm(ctx context.Context) error {
	s := n.State()
	if !s.Ready {
		return ErrNotLeader
	}
	since := n.lease.clock()
	deposed := make(chan error, 1)
	go func() { // ends with the round, or with Raft
		if err := n.raft.VerifyLeader().Error(); err != nil {
			deposed <- err
		}
	}()
	for {
		ok, changed := n.lease.confirmed(s.Term, since)
		if ok {
			return nil
		}
		select {
		case <-changed:
		case err := <-deposed:
			return fmt.Errorf("%w: %w", ErrNotLeader, err)
		case <-ctx.Done():
			return fmt.Errorf("raftnode: leadership was not confirmed: %w", ctx.Err())
		case <-n.stop:
			return ErrClosed
		}
	}
}

// keyPromised is the HeartbeatTimeout, in nanoseconds, that a leader's lease may rely on from
// before this node's last start.
var keyPromised = []byte("RaftMQHeartbeatTimeout")

// promised is for how long after a start the answers that this node gave before may be part of a lease: the timeout of
// then, if that was longer. settled is to be called when that time is over.
func (n *Node) promised() (guard time.Duration, settled func() error, err error) {
	now := uint64(n.cfg.HeartbeatTimeout)
	before, err := n.stable.GetUint64(keyPromised)
	if err != nil && !errors.Is(err, raftlog.ErrKeyNotFound) {
		return 0, nil, fmt.Errorf("raftnode: read heartbeat timeout: %w", err)
	}
	save := func() error {
		if before == now {
			return nil
		}
		if err := n.stable.SetUint64(keyPromised, now); err != nil {
			return fmt.Errorf("raftnode: save heartbeat timeout: %w", err)
		}
		return nil
	}
	if before > now {
		return time.Duration(before), save, nil
	}
	return n.cfg.HeartbeatTimeout, func() error { return nil }, save() // before the first answer
}
