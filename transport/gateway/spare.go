package gateway

import (
	"context"
	"net"
	"time"
)

// If the leader is also its name server, Java's client makes its first send on the connection of its route query. At a
// gateway these are two ports, and so two links. With a distant leader the second link would use up the send's time, so
// a spare connection is opened beside each slow connection.

const (
	// slowDial is how long connecting must take before the gateway opens a spare connection.
	slowDial = 250 * time.Millisecond
	// spareLife is longer than the 30 s between two route queries of a stock client.
	spareLife = 40 * time.Second
	// maxSpares bounds the spare connections to one node.
	maxSpares = 16
)

// spare is a connection to a leader on which no request was sent.
type spare struct {
	conn  net.Conn
	close context.CancelFunc
}

// dialLeader returns the connection for a link, which is reset when ctx ends.
func (g *Gateway) dialLeader(ctx context.Context, to *leadership, proxyHeader string) (net.Conn, error) {
	n := g.cluster.nodeAt(to.address)
	if n == nil || proxyHeader != "" { // The header names one client, and comes before the TLS handshake.
		return g.dial(ctx, to.address, proxyHeader, g.cfg.TLS)
	}
	select {
	case taken := <-n.spares:
		context.AfterFunc(ctx, taken.close)
		g.wg.Go(func() { g.offerSpare(n, to) })
		return taken.conn, nil
	default:
	}
	dialing, dialed := context.WithCancel(ctx)
	defer dialed()
	g.wg.Go(func() {
		if sleep(dialing, slowDial) {
			g.offerSpare(n, to)
		}
	})
	return g.dial(ctx, to.address, "", g.cfg.TLS)
}

// offerSpare opens a connection, and closes it unless a link takes it in time.
func (g *Gateway) offerSpare(n *node, to *leadership) {
	count := n.spareCount.Add(1)
	defer n.spareCount.Add(-1)
	if count > maxSpares {
		return
	}
	ctx, cancel := context.WithCancel(g.ctx)
	conn, err := g.dial(ctx, to.address, "", g.cfg.TLS)
	if err == nil {
		select {
		case n.spares <- spare{conn, cancel}:
			return
		case <-to.ctx.Done():
		case <-time.After(spareLife):
		}
	}
	cancel()
}
