package leader

import (
	"context"
	"math"
	"sync/atomic"
	"time"
)

// Gossip takes seconds to notice a silent machine, so a node judges a broker group by the responses to its own calls.
const (
	// StalledAfter is how long a broker group may be silent before a caller should prefer the other broker groups.
	StalledAfter = 500 * time.Millisecond
	// probeAfter is how long a broker group may be silent before it needs a probe.
	probeAfter = 200 * time.Millisecond
)

// Monitored is a Remote that detects when its broker group is silent. Its methods may be called from any goroutine.
type Monitored struct {
	*Remote
	// unanswered is the time of the first call since the last response, or nil.
	unanswered atomic.Pointer[time.Time]
	leaderless atomic.Bool
	term       atomic.Uint64
}

// Monitor returns a Monitored that makes its calls through remote.
func Monitor(remote *Remote) *Monitored { return &Monitored{Remote: remote} }

// Do is Remote.Do. A call that may wait at the leader does not count as silence.
func (m *Monitored) Do(ctx context.Context, call *Call) ([]byte, error) {
	prompt := !call.Waits || call.Patience > 0
	if prompt && m.unanswered.Load() == nil {
		m.unanswered.CompareAndSwap(nil, new(time.Now()))
	}
	response, err := m.Remote.Do(ctx, call)
	switch {
	case err == ErrNotSent:
		m.unanswered.Store(&time.Time{}) // It counts as stalled at once.
	case err == nil && ctx.Err() == nil:
		m.unanswered.Store(nil)
	}
	return response, err
}

// NoteLeader takes what Raft or gossip says about the broker group's leader, and reports whether that leader is new.
func (m *Monitored) NoteLeader(term uint64, hasLeader bool) (elected bool) {
	m.leaderless.Store(!hasLeader)
	if !hasLeader || m.term.Swap(term) == term {
		return false
	}
	m.unanswered.Store(nil)
	return true
}

// Silence returns for how long the broker group has responded to no call. Without a leader, the silence is endless.
func (m *Monitored) Silence() time.Duration {
	if m.leaderless.Load() {
		return math.MaxInt64
	}
	if since := m.unanswered.Load(); since != nil {
		return time.Since(*since)
	}
	return 0
}

// NeedsProbe reports whether the caller should make a call only to learn whether the broker group responds. Callers
// avoid a silent broker group, so nothing else would end its silence.
func (m *Monitored) NeedsProbe() bool { return m.Silence() > probeAfter && !m.leaderless.Load() }
