package clientcall

import "sync"

// sharedAnswers lets requests about one group share the answers of other nodes. A request gets the answer of a round
// that begins after its arrival, so it never misses a change of which its client was notified. One round of a group
// runs at a time.
type sharedAnswers struct {
	mu     sync.Mutex
	groups map[string]*groupRounds
}

type groupRounds struct{ running, next *round }

type round struct {
	done  chan struct{} // closed when names are there
	names []string
}

// get returns the result of ask in the group's next round.
func (r *sharedAnswers) get(group string, ask func() []string) []string {
	r.mu.Lock()
	if r.groups == nil {
		r.groups = map[string]*groupRounds{}
	}
	g := r.groups[group]
	if g == nil {
		g = &groupRounds{}
		r.groups[group] = g
	}
	if shared := g.next; shared != nil {
		r.mu.Unlock()
		<-shared.done
		return shared.names
	}
	mine, before := &round{done: make(chan struct{})}, g.running
	g.next = mine
	r.mu.Unlock()
	if before != nil {
		<-before.done
	}

	r.mu.Lock()
	g.running, g.next = mine, nil
	r.mu.Unlock()
	mine.names = ask()
	r.mu.Lock()
	close(mine.done)
	g.running = nil
	if g.next == nil {
		delete(r.groups, group)
	}
	r.mu.Unlock()
	return mine.names
}
