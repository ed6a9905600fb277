package grpc

import (
	"net"
	"sync"
	"sync/atomic"

	"raftmq/transport"
	"raftmq/transport/auth"
)

// callOverhead is more than the bytes that HTTP/2 adds to a request of a real client.
const callOverhead = 4 << 10

// connection is a client's connection as the gRPC library reads and writes it.
type connection struct {
	net.Conn
	server      *Server
	generation  *generation
	conn        *transport.Conn
	access      *auth.Calls  // nil without access control
	incomplete  atomic.Int64 // about how many bytes were read that belong to no complete request yet
	unread      unreadAnswers
	filterBytes *atomic.Int64 // of the subscriptions that came over it

	sessions map[clientKey]*session // guarded by the lock of the sessionTable; nil once the connection has ended
}

func newConnection(s *Server, g *generation, conn *transport.Conn, stream net.Conn) *connection {
	return &connection{
		Conn:        stream,
		server:      s,
		generation:  g,
		conn:        conn,
		access:      s.cfg.Access.Calls(conn),
		sessions:    map[clientKey]*session{},
		filterBytes: new(atomic.Int64),
	}
}

// peerAddress lets a call find its connection: the library gives each call the address of its peer.
type peerAddress struct {
	net.Addr
	connection *connection
}

// RemoteAddr implements net.Conn.
func (c *connection) RemoteAddr() net.Addr { return peerAddress{c.Conn.RemoteAddr(), c} }

// Read implements net.Conn. What is read counts towards the limits of the connection's user.
func (c *connection) Read(b []byte) (int, error) {
	if c.access == nil {
		return c.Conn.Read(b)
	}
	if !c.access.Reading(int(c.incomplete.Load())) {
		return 0, transport.ErrConnClosed
	}
	n, err := c.Conn.Read(b)
	c.incomplete.Add(int64(n))
	return n, err
}

// completed notes that the bytes of a request are no longer being read. Read must never see a negative count.
func (c *connection) completed(bytes int) {
	for {
		before := c.incomplete.Load()
		if c.incomplete.CompareAndSwap(before, max(0, before-int64(bytes+callOverhead))) {
			return
		}
	}
}

// listener gives the library the connections that the client port has accepted.
type listener struct {
	accepted chan net.Conn
	closed   chan struct{}
	once     sync.Once
}

func newListener() *listener {
	return &listener{accepted: make(chan net.Conn), closed: make(chan struct{})}
}

// offer reports whether the library has taken the connection.
func (l *listener) offer(c net.Conn) bool {
	select {
	case l.accepted <- c:
		return true
	case <-l.closed:
		return false
	}
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.accepted:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (l *listener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

// Addr implements net.Listener.
func (l *listener) Addr() net.Addr { return &net.TCPAddr{} }
