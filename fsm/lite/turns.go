package lite

import (
	"context"
	"sync"

	"raftmq/fsm/pop/inflight"
)

// turns lets one change at a time concern a name of an exclusive group. The leader decides who is evicted from the sets
// that are applied, so two changes that are under way together would not see each other.
type turns struct {
	mu    sync.Mutex
	taken map[turn]chan struct{} // is closed at the end of the turn
}

type turn struct {
	of   inflight.Subscription
	name string
}

// take waits until no other change concerns any of some names. Unless it fails, end must follow.
func (ts *turns) take(ctx context.Context, of inflight.Subscription, names []string) (end func(), _ error) {
	ended := make(chan struct{})
	for other := ts.try(of, names, ended); other != nil; other = ts.try(of, names, ended) {
		select {
		case <-other:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return func() {
		ts.mu.Lock()
		defer ts.mu.Unlock()
		for _, name := range names {
			delete(ts.taken, turn{of, name})
		}
		close(ended)
	}, nil
}

// try takes all names, or takes none and returns the end of a turn that is in the way.
func (ts *turns) try(of inflight.Subscription, names []string, ended chan struct{}) <-chan struct{} {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	for _, name := range names {
		if other := ts.taken[turn{of, name}]; other != nil {
			return other
		}
	}
	for _, name := range names {
		ts.taken[turn{of, name}] = ended
	}
	return nil
}
