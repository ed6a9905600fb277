package transport

import (
	"math/rand/v2"
	"net/netip"

	"raftmq/transport/remoting"
)

// Relayed describes a connection on which a gateway relays the requests of one client. On such a connection one-way
// requests get a response too, so that the gateway knows which of them it has to repeat.
type Relayed struct {
	// Gateway is the address at which the client has reached the gateway.
	Gateway netip.AddrPort
	// ClientPort replaces the port of RemoteAddr, so that the client has the same address at every leader.
	ClientPort uint16
	// State belongs to the handler that has called SetRelayed.
	State any
}

// SetRelayed marks the connection as a gateway's.
func (c *Conn) SetRelayed(r *Relayed) {
	c.relayed.Store(r)
	// The client's late response to a call of the former leader must not match a call of this node.
	c.calls.mu.Lock()
	defer c.calls.mu.Unlock()
	c.calls.last = rand.Int32N(1 << 30)
}

// Relayed returns nil unless the connection is a gateway's. c may be nil.
func (c *Conn) Relayed() *Relayed {
	if c == nil {
		return nil
	}
	return c.relayed.Load()
}

// isRefusedPipeline reports whether the request that was just dispatched has failed to make this a gateway's
// connection, although a client's requests follow it.
func (c *Conn) isRefusedPipeline(cmd *remoting.Command) bool {
	return cmd.Code == remoting.RequestGatewayHello && cmd.Flag&remoting.FlagPipelined != 0 && c.Relayed() == nil
}

// Repeats reports whether a gateway has sent a request of this connection before, on another connection.
func (c *Conn) Repeats(cmd *remoting.Command) bool {
	return cmd.Flag&remoting.FlagRepeated != 0 && c.Relayed() != nil
}
