package broker

import (
	"testing"
	"time"

	"raftmq/scripts/testkit"
	"raftmq/transport/remoting"
)

func TestFollowerClosesAConnectionThatKeepsSending(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newNode(t)
		n.putTopic("T", 1)
		wantClosedAfter := func(expected time.Duration) {
			t.Helper()
			c, began := n.dial(), time.Now()
			for c.Err() == nil && time.Since(began) < 2*routesRenewed {
				want(t, c.send("T", 0, "", []byte("x")), remoting.ResponseServiceNotAvailable)
				time.Sleep(time.Second)
			}
			if took := time.Since(began); took < expected || took > expected+2*time.Second {
				t.Errorf("the connection lasted for %s of simulated time, want %s", took, expected)
			}
		}
		n.raft.Follow(10, "second")
		wantClosedAfter(routesRenewed)
		wantClosedAfter(minRefusedTime)
		n.raft.Follow(11, "third")
		wantClosedAfter(routesRenewed)
	})
}

func TestFollowerKeepsConnectionsWhileNoLeaderIsKnown(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newNode(t)
		n.putTopic("T", 1)
		n.raft.Follow(10, "second")
		n.raft.Follow(11, "")
		c := n.dial()
		for began := time.Now(); time.Since(began) < 2*routesRenewed; {
			want(t, c.send("T", 0, "", []byte("x")), remoting.ResponseServiceNotAvailable)
			time.Sleep(time.Second)
			if err := c.Err(); err != nil {
				t.Fatalf("the connection has ended after %s of simulated time: %v", time.Since(began), err)
			}
		}
	})
}
