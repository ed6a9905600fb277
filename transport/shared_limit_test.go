package transport

import (
	"context"
	"net"
	"sync/atomic"
	"testing"

	"raftmq/scripts/testkit"
)

// TestServersShareTheLimitOfConnections: a connection to one port takes the place of one to the other.
func TestServersShareTheLimitOfConnections(t *testing.T) {
	cfg := Config{MaxConns: 1, OpenConns: new(atomic.Int64)}
	first, second := NewServer(cfg), NewServer(cfg)
	defer first.Shutdown(context.Background())
	defer second.Shutdown(context.Background())
	connect := func(s *Server, want int) net.Conn {
		t.Helper()
		peer, socket := net.Pipe()
		if s.open(socket, false); len(s.snapshot()) != want {
			t.Errorf("%d connections, want %d", len(s.snapshot()), want)
		}
		return peer
	}
	held := connect(first, 1)
	_ = connect(second, 0).Close()
	_ = held.Close()
	testkit.Eventually(t, "the connection has ended", func() bool { return len(first.snapshot()) == 0 })
	_ = connect(second, 1).Close()
}
