package metrics

import (
	"net"
	"net/http"
	"testing"
)

type closedConn struct {
	net.Conn
	closed bool
}

func (c *closedConn) Close() error {
	c.closed = true
	return nil
}

// TestConnectionsAreLimited: the first connection is in use and the second has ended, so the third makes room.
func TestConnectionsAreLimited(t *testing.T) {
	changed := serve(t, Config{}, Pages{}).http.ConnState
	conns := make([]closedConn, maxConnections+2)
	for i := range conns {
		changed(&conns[i], http.StateNew)
		changed(&conns[0], http.StateActive)
		changed(&conns[1], http.StateClosed)
	}
	for i, c := range conns {
		if c.closed != (i == 2) {
			t.Errorf("connection %d closed: %t", i, c.closed)
		}
	}
}
