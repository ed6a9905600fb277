package client

import (
	"context"
	"net"

	"raftmq/transport/remoting"
)

// InvokeAt sends a request to the node at addr, over the cached connection unless the options of ctx say Alone.
func (c *Cluster) InvokeAt(ctx context.Context, addr string, cmd *remoting.Command) (*remoting.Command, error) {
	if OptionsOf(ctx).Alone {
		return c.invokeAlone(ctx, addr, cmd)
	}
	conn, err := c.Client(ctx, addr)
	if err != nil {
		return nil, err
	}
	return conn.Invoke(ctx, cmd)
}

// invokeAlone sends a request over a connection of its own, and resets that connection before it returns. The reset
// withdraws a request that has no response yet: the kernel discards what it has not delivered, and a node that has the
// request sees that its caller is gone. A shared connection would deliver the request after a network partition.
func (c *Cluster) invokeAlone(ctx context.Context, addr string, cmd *remoting.Command) (*remoting.Command, error) {
	options := OptionsOf(ctx)
	open := options.open()
	options.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
		socket, err := open(ctx, network, addr)
		if tcp, ok := socket.(interface{ SetLinger(int) error }); ok {
			_ = tcp.SetLinger(0) // It fails only for a closed socket.
		}
		return socket, err
	}
	conn, err := c.dialMember(With(ctx, options), addr)
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close() }()
	return conn.Invoke(ctx, cmd)
}
