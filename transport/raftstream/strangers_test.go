package raftstream

import (
	"net"
	"testing"

	"github.com/hashicorp/raft"
)

// TestStrangersAreLimited: silent connections neither pile up, nor end those of nodes, nor keep a node out.
func TestStrangersAreLimited(t *testing.T) {
	listener, peer := greeting(t, Hello{NodeID: "n2"}, nil), greeting(t, Hello{NodeID: "n1"}, nil)
	serveEcho(t, listener)
	dial := func() net.Conn {
		c, err := peer.Dial(raft.ServerAddress(listener.Addr().String()), wait)
		if err != nil {
			t.Fatal(err)
		}
		mustEcho(t, c)
		return c
	}
	before := dial()
	for range maxStrangers + 20 {
		c, err := net.Dial("tcp", listener.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
	}
	dial()
	mustEcho(t, before)
	if n := listener.Conns(); n > maxStrangers+2 {
		t.Errorf("%d connections are open", n)
	}
}
