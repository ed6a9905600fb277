package failover

import (
	"raftmq/membership/clients"
	"raftmq/transport"
)

// Way is how a client reaches the leader.
type Way uint8

const (
	// Direct means that the client's routes name the nodes, so that a leader change outdates them.
	Direct Way = iota
	// Balancer means that the client's routes name the load balancer of --leader-address.
	Balancer
	// Gateway means that a gateway relays the client's requests, and repeats them at a new leader.
	Gateway
)

// remotingConn is a transport.Conn, or a type that wraps it.
type remotingConn interface {
	Relayed() *transport.Relayed
	External() bool
}

// WayIn returns the way of the client on a connection. A client of another protocol counts as Direct.
func (m *Measures) WayIn(c clients.Conn) Way {
	conn, isRemoting := c.(remotingConn)
	switch {
	case !isRemoting:
		return Direct
	case conn.Relayed() != nil:
		return Gateway
	case !conn.External() && m.cfg.LeaderAddress() != "":
		return Balancer
	}
	return Direct
}
