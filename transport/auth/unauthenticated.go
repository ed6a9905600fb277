package auth

import (
	"container/list"
	"sync"
	"time"

	"raftmq/transport"
)

// authenticateWithin is how long a connection may stay open without a validly signed request. It equals the server's
// idle timeout: Java clients keep silent connections to all name servers, which that closes too.
const authenticateWithin = 2 * time.Minute

const (
	// maxUnauthenticatedBytes bounds the read buffers of all unauthenticated connections. A user's first request may be
	// a send of several MiB, so the bound is not one for each connection.
	maxUnauthenticatedBytes = 96 << 20
	// refusalBytes is what each refusal counts towards that bound: it may wait in memory for a peer that does not read.
	refusalBytes = 1 << 10
	// maxUnauthenticatedConns is reached where the limit of open files is very high.
	maxUnauthenticatedConns = 16_384
)

// unauthenticated are the connections of a node on which no user has signed a request yet. Above the limit the oldest
// is closed, not the newest: otherwise idle connections could keep all users out. Only Enforcing closes any.
type unauthenticated struct {
	access *Access

	mu    sync.Mutex
	conns list.List // guarded by mu: of *pendingConn, the oldest first
	bytes int       // guarded by mu: sum over conns
}

// Connection is what access control needs of a transport.Conn.
type Connection interface {
	Close() error
	// Abort is for peers that may linger: their connections would still count for the server's limit.
	Abort()
}

// pendingConn is a connection that has not sent a signed request yet.
type pendingConn struct {
	of     *unauthenticated
	conn   Connection
	buffer int           // of its reader, which alone uses the field
	place  *list.Element // guarded by of.mu; nil once it is removed
	bytes  int           // guarded by of.mu: buffer and refusals
	timer  *time.Timer   // guarded by of.mu
}

// add registers a new connection.
func (u *unauthenticated) add(conn Connection) *pendingConn {
	n := &pendingConn{of: u, conn: conn, buffer: transport.SmallReadBuffer}
	limit, _, _ := connectionLimits(u.access.cfg.MaxConns)
	u.mu.Lock()
	n.place, n.timer = u.conns.PushBack(n), time.AfterFunc(authenticateWithin, n.expire)
	oldest, over := u.conns.Front().Value.(*pendingConn), u.conns.Len() > limit
	u.mu.Unlock()
	if over && u.access.Enforces() {
		oldest.close()
	}
	return n
}

// expire closes the connection, or looks again later in case the mode changes.
func (n *pendingConn) expire() {
	if n.of.access.Enforces() {
		n.close()
		return
	}
	n.of.mu.Lock()
	defer n.of.mu.Unlock()
	if n.place != nil {
		n.timer.Reset(authenticateWithin)
	}
}

// holds notes the size of the connection's read buffer. n may be nil.
func (n *pendingConn) holds(buffer int) {
	if n != nil && buffer != n.buffer {
		n.grow(buffer - n.buffer)
		n.buffer = buffer
	}
}

// refused notes a refusal. n may be nil.
func (n *pendingConn) refused() {
	if n != nil {
		n.grow(refusalBytes)
	}
}

// grow counts bytes, and closes the connections that hold the most until the sum is within the bound.
func (n *pendingConn) grow(bytes int) {
	u := n.of
	u.mu.Lock()
	if n.place != nil {
		n.bytes += bytes
		u.bytes += bytes
	}
	u.mu.Unlock()
	for largest := u.surplus(); largest != nil; largest = u.surplus() {
		largest.close()
	}
}

// surplus returns the connection that holds the most if all hold too much.
func (u *unauthenticated) surplus() (largest *pendingConn) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.bytes <= maxUnauthenticatedBytes || !u.access.Enforces() {
		return nil
	}
	for e := u.conns.Front(); e != nil; e = e.Next() {
		if c := e.Value.(*pendingConn); largest == nil || c.bytes > largest.bytes {
			largest = c
		}
	}
	return largest
}

// remove lifts the limits from a connection, and reports whether they still applied. n may be nil.
func (n *pendingConn) remove() bool {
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

func (n *pendingConn) close() {
	if n.remove() {
		n.of.access.stats.closed.Add(1)
		n.conn.Abort()
	}
}
