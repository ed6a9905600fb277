package auth

import (
	"container/list"
	"io"
	"sync"
	"time"
)

// authenticateWithin is how long a connection may stay open without a validly signed request. It equals the server's
// idle timeout: Java clients keep silent connections to all name servers, which that closes too.
const authenticateWithin = 2 * time.Minute

// unauthenticated are the connections of one server on which no user has signed a request yet. Above the limit the
// oldest is closed, not the newest: otherwise idle connections could keep all users out.
type unauthenticated struct {
	limit int // 0: none
	stats *counters

	mu    sync.Mutex
	conns list.List // guarded by mu: of *newcomer, the oldest first
}

// newcomer is a connection of unauthenticated.
type newcomer struct {
	of    *unauthenticated
	conn  io.Closer
	place *list.Element // guarded by of.mu; nil once it is removed
	timer *time.Timer   // guarded by of.mu
}

// add registers a new connection, whose Close must not block.
func (u *unauthenticated) add(conn io.Closer) *newcomer {
	n := &newcomer{of: u, conn: conn}
	u.mu.Lock()
	n.place, n.timer = u.conns.PushBack(n), time.AfterFunc(authenticateWithin, n.close)
	oldest, over := u.conns.Front().Value.(*newcomer), u.limit > 0 && u.conns.Len() > u.limit
	u.mu.Unlock()
	if over {
		oldest.close()
	}
	return n
}

// remove lifts the limits from a connection, and reports whether they still applied. n may be nil.
func (n *newcomer) remove() bool {
	if n == nil {
		return false
	}
	n.of.mu.Lock()
	defer n.of.mu.Unlock()
	if n.place == nil {
		return false
	}
	n.timer.Stop()
	n.of.conns.Remove(n.place)
	n.place = nil
	return true
}

func (n *newcomer) close() {
	if n.remove() {
		n.of.stats.closed.Add(1)
		_ = n.conn.Close() // it is given up in any case
	}
}
