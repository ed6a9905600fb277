package auth

import (
	"container/list"
	"sync"
	"time"
)

// authenticateWithin is how long a connection may stay open without a validly signed request. It equals the server's
// idle timeout: Java clients keep silent connections to all name servers, which that closes too.
const authenticateWithin = 2 * time.Minute

// maxUnauthenticatedBytes bounds what the open unauthenticated connections of a server have sent together, and so their
// read buffers. A user's first request may be a send of several MiB, so the bound is not one for each connection.
const maxUnauthenticatedBytes = 256 << 20

// unauthenticated are the connections of one server on which no user has signed a request yet. Above the limit the
// oldest is closed, not the newest: otherwise idle connections could keep all users out.
type unauthenticated struct {
	limit int // 0: none
	stats *counters

	mu    sync.Mutex
	conns list.List // guarded by mu: of *newcomer, the oldest first
	bytes int       // guarded by mu: sum over conns
}

// aborter is a connection. One that is closed gracefully would count for the server's limit while its peer lingers.
type aborter interface{ Abort() }

// newcomer is a connection of unauthenticated.
type newcomer struct {
	of    *unauthenticated
	conn  aborter
	place *list.Element // guarded by of.mu; nil once it is removed
	bytes int           // guarded by of.mu: received
	timer *time.Timer   // guarded by of.mu
}

// add registers a new connection.
func (u *unauthenticated) add(conn aborter) *newcomer {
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

// received counts bytes. Above the bound it closes the connection that has sent the most.
func (n *newcomer) received(bytes int) {
	u := n.of
	var largest *newcomer
	u.mu.Lock()
	if n.place != nil {
		n.bytes += bytes
		u.bytes += bytes
	}
	for e := u.conns.Front(); e != nil && u.bytes > maxUnauthenticatedBytes; e = e.Next() {
		if c := e.Value.(*newcomer); largest == nil || c.bytes > largest.bytes {
			largest = c
		}
	}
	u.mu.Unlock()
	if largest != nil {
		largest.close()
	}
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
	n.of.bytes -= n.bytes
	n.place = nil
	return true
}

func (n *newcomer) close() {
	if n.remove() {
		n.of.stats.closed.Add(1)
		n.conn.Abort()
	}
}
