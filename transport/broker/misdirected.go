package broker

import (
	"sync/atomic"
	"time"

	"raftmq/fsm/raftnode"
	"raftmq/transport"
	"raftmq/transport/leader"
)

// A stock client keeps one connection for each address in its routes, and resolves a host name only when it connects.
// If stale DNS has led the leader's name to a follower, no new route helps. Only the end of the connection does.

const (
	// routesRenewed is how long after a leader change stock clients have the new route. Before that, sends to a
	// follower are ordinary, and the same connection may carry a consumer's heartbeats and pulls.
	routesRenewed = 35 * time.Second
	// minRefusedTime keeps a client that returns to the same follower from connecting anew for each send.
	minRefusedTime = 5 * time.Second
)

// misdirected finds the connections that go on sending to a follower.
type misdirected struct {
	leaderSince   atomic.Pointer[time.Time] // nil while no leader is known
	firstRefusals *cache[time.Time]         // by connection
}

func (m *misdirected) leaderChanged(leaderID string) {
	if leaderID == "" {
		m.leaderSince.Store(nil)
		return
	}
	m.leaderSince.Store(new(time.Now()))
}

// refused notes a refused write, and closes its connection if an old route no longer explains the write.
func (m *misdirected) refused(c *transport.Conn) {
	first, again, _ := m.firstRefusals.PeekOrAdd(c.ID(), time.Now())
	since := m.leaderSince.Load()
	if again && since != nil && time.Since(*since) >= routesRenewed && time.Since(first) >= minRefusedTime {
		_ = c.Close() // The refusal is still written.
	}
}

// refuseAtClientPort is refuseWrite for the port at which clients expect the leader.
func (b *Broker) refuseAtClientPort(r transport.Responder, why leader.Refusal) {
	b.refuseWrite(r, why)
	if why == leader.NotLeader && b.leader.State().Role == raftnode.Follower {
		b.misdirected.refused(r.Conn)
	}
}
