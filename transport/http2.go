package transport

import (
	"net"

	"raftmq/transport/tlsconn"
)

const (
	// http2Preface is the first byte of HTTP/2 without TLS ("PRI * HTTP/2.0"). A frame of remoting that began with it
	// would be longer than 1 GiB.
	http2Preface = 'P'
	// codeHTTP2 is Conn.lastCode of a connection that speaks HTTP/2. It is not the code of any request.
	codeHTTP2 = -1
)

// serveHTTP2 hands the connection to Config.HTTP2 and returns when it has ended. It remains a connection of the
// server: it counts towards MaxConns, and is closed when it is idle, by TurnAway and by Shutdown.
func (c *Conn) serveHTTP2(stream net.Conn, read []byte) error {
	s := c.server
	c.lastCode.Store(codeHTTP2) // before the look at away, so that TurnAway cannot miss the connection
	if s.away.Load() == nil {
		s.cfg.HTTP2(c, &http2Stream{Conn: stream, conn: c, read: read})
	}
	return ErrConnClosed
}

// http2Stream is the plain text of a connection that speaks HTTP/2.
type http2Stream struct {
	net.Conn
	conn *Conn
	read []byte // bytes that were read before the protocol was known
}

// Read implements net.Conn.
func (h *http2Stream) Read(b []byte) (int, error) {
	if len(h.read) > 0 {
		n := copy(b, h.read)
		h.read = h.read[n:]
		return n, nil
	}
	n, err := h.Conn.Read(b)
	if n > 0 && !h.conn.received(n) {
		return 0, tlsconn.ErrPlain
	}
	return n, err
}

// Write implements net.Conn.
func (h *http2Stream) Write(b []byte) (int, error) {
	n, err := h.Conn.Write(b)
	h.conn.active.Add(uint64(n))
	h.conn.server.stats.bytesWritten.Add(uint64(n))
	return n, err
}

// Close implements net.Conn.
func (h *http2Stream) Close() error {
	h.conn.Abort()
	return nil
}
