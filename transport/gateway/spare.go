package gateway

import (
	"context"
	"net"
	"time"
)

// A link takes one round trip more to open than a direct connection. Java's client closes its connection after a
// timeout, so with a distant leader each try would begin anew and fail. A spare connection shortens the next try.

const (
	// slowDial is how long connecting must take before the gateway opens a spare connection.
	slowDial = 500 * time.Millisecond
	// spareLife is longer than the 30 s between two route queries of a stock client.
	spareLife = 40 * time.Second
	// maxSpares bounds the spare connections of one port.
	maxSpares = 4
)

// spare is a connection to a leader on which no request was sent.
type spare struct {
	conn  net.Conn
	close context.CancelFunc
}

// dialLeader returns the connection for a link, which is reset when ctx ends.
func (g *Gateway) dialLeader(ctx context.Context, to *leadership, proxyHeader string) (net.Conn, error) {
	if proxyHeader != "" { // The header names one client, and comes before the TLS handshake.
		return g.dial(ctx, to.address, proxyHeader, g.cfg.TLS)
	}
	select {
	case taken := <-to.spares:
		context.AfterFunc(ctx, taken.close)
		g.wg.Go(func() { g.offerSpare(to) })
		return taken.conn, nil
	default:
	}
	began := time.Now()
	conn, err := g.dial(ctx, to.address, "", g.cfg.TLS)
	if err == nil && time.Since(began) >= slowDial {
		g.wg.Go(func() { g.offerSpare(to) })
	}
	return conn, err
}

// offerSpare opens a connection, and closes it unless a link takes it in time.
func (g *Gateway) offerSpare(to *leadership) {
	count := to.spareCount.Add(1)
	defer to.spareCount.Add(-1)
	if count > maxSpares {
		return
	}
	ctx, cancel := context.WithCancel(g.ctx)
	conn, err := g.dial(ctx, to.address, "", g.cfg.TLS)
	if err == nil {
		select {
		case to.spares <- spare{conn, cancel}:
			return
		case <-to.ctx.Done():
		case <-time.After(spareLife):
		}
	}
	cancel()
}
