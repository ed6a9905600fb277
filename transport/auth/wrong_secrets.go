package auth

import (
	"net/netip"
	"sync"
	"time"

	"raftmq/transport/api"
)

// After some wrong secrets for a name from an address, each further try for that name from there waits. The right
// secret waits too, or a quick answer would tell it from the others. Nothing is refused and tries do not queue behind
// each other, so nobody can lock a user out. A connection on which the user has signed in never waits.

const (
	// SignInDelay is well below the 3 s for which stock clients wait.
	SignInDelay = 500 * time.Millisecond

	freeTries = 10
	// forgetTries is how long after the last wrong secret the count begins anew.
	forgetTries = time.Minute
	// maxGuessers bounds the pairs of name and address.
	maxGuessers = 10_000
)

type guesser struct {
	name string
	from netip.Prefix
}

// guesserOf takes the addresses of an IPv6 network for one, because a host can have any number of them.
func guesserOf(name []byte, from netip.Addr) guesser {
	network, _ := from.Prefix(min(from.BitLen(), 64)) // the length is valid
	return guesser{api.Shown(name), network}
}

type tries struct {
	count int
	last  time.Time
}

type wrongSecrets struct {
	mu sync.Mutex
	of map[guesser]tries
}

func (w *wrongSecrets) countLocked(g guesser, now time.Time) int {
	if t := w.of[g]; now.Sub(t.last).Abs() < forgetTries {
		return t.count
	}
	return 0
}

// noteWrongSecret counts a try. The secret of the nodes is too long to be guessed.
func (a *Access) noteWrongSecret(q *Question, name []byte) {
	if string(name) == NodeUser || q.MayBeOutdated(string(name)) {
		return
	}
	w, g, now := &a.wrong, guesserOf(name, q.from), a.cfg.Now()
	w.mu.Lock()
	defer w.mu.Unlock()
	count := w.countLocked(g, now)
	if w.of == nil {
		w.of = map[guesser]tries{}
	}
	for other := range w.of {
		if len(w.of) < maxGuessers {
			break
		}
		delete(w.of, other)
	}
	w.of[g] = tries{count + 1, now}
}

// Delay returns how long the answer to a sign-in must wait, whether its secret is right or wrong.
func (a *Access) Delay(name []byte, from netip.Addr) time.Duration {
	a.wrong.mu.Lock()
	defer a.wrong.mu.Unlock()
	if a.wrong.countLocked(guesserOf(name, from), a.cfg.Now()) < freeTries {
		return 0
	}
	return a.cfg.SignInDelay
}

// Delay is Access.Delay for a request of this connection.
func (s *Session) Delay(name []byte) time.Duration {
	if len(name) == 0 || s.proven[string(name)] {
		return 0
	}
	return s.access.Delay(name, s.from)
}
