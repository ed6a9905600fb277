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
// The guard makes an exception for stock remoting clients while the node catches up.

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
	// catchingUp is set for tries that the node may have misjudged. They count only until it has caught up.
	catchingUp bool
}

type wrongSecrets struct {
	mu sync.Mutex
	of map[guesser]tries
}

func (w *wrongSecrets) countLocked(g guesser, now time.Time, catchingUp bool) int {
	if t := w.of[g]; now.Sub(t.last).Abs() < forgetTries && (catchingUp || !t.catchingUp) {
		return t.count
	}
	return 0
}

// noteWrongSecret counts a try. The secret of the nodes is too long to be guessed. A node that is catching up counts
// too, although the secret may be right: it accepts the secrets that it knows, so its responses would confirm a guess.
func (a *Access) noteWrongSecret(q *Question, name []byte) {
	if string(name) == NodeUser {
		return
	}
	g, now := guesserOf(name, q.from), a.cfg.Now()
	if a.wrong.add(g, now, q.catchingUp) != freeTries || !q.MayBeOutdated(string(name)) {
		return
	}
	// Such a node logs no refusal, so this line is the only trace of the tries.
	if ok, before := a.refused.first("unknown key of "+g.name, now); ok {
		a.logger.Info("limiting sign-ins with a key that this node does not know; the node has not caught up yet",
			"user", g.name, "from", q.from, "not-logged-before", before)
	}
}

// add counts a try, and returns the count.
func (w *wrongSecrets) add(g guesser, now time.Time, catchingUp bool) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	count := w.countLocked(g, now, catchingUp)
	if w.of == nil {
		w.of = map[guesser]tries{}
	}
	for other := range w.of {
		if len(w.of) < maxGuessers {
			break
		}
		delete(w.of, other)
	}
	w.of[g] = tries{count + 1, now, catchingUp}
	return count + 1
}

// Delay returns how long the answer to a sign-in must wait, whether its secret is right or wrong.
func (a *Access) Delay(name []byte, from netip.Addr) time.Duration {
	catchingUp := a.CatchingUp()
	a.wrong.mu.Lock()
	defer a.wrong.mu.Unlock()
	if a.wrong.countLocked(guesserOf(name, from), a.cfg.Now(), catchingUp) < freeTries {
		return 0
	}
	return a.cfg.SignInDelay
}

// Delay is Access.Delay for a request of this connection.
func (s *Session) Delay(name []byte) time.Duration {
	if len(name) == 0 || s.Rechecks || s.proven[string(name)] {
		return 0
	}
	return s.access.Delay(name, s.from)
}
