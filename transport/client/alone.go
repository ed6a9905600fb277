package client

import (
	"context"

	"raftmq/transport/remoting"
)

// InvokeAt sends a request to the node at addr, over the cached connection unless the options of ctx say Alone.
func (c *Cluster) InvokeAt(ctx context.Context, addr string, cmd *remoting.Command) (*remoting.Command, error) {
	conn, release, err := c.borrow(ctx, addr)
	if err != nil {
		return nil, err
	}
	defer release()
	return conn.Invoke(ctx, cmd)
}

// borrow returns the connection for one request. With Options.Alone, that connection is new, and release resets it.
func (c *Cluster) borrow(ctx context.Context, addr string) (conn *Client, release func(), err error) {
	if !OptionsOf(ctx).Alone {
		conn, err = c.Client(ctx, addr)
		return conn, func() {}, err
	}
	conn, err = c.dialMember(ctx, addr)
	return conn, func() { _ = conn.Close() }, err
}
