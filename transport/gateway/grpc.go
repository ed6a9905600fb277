package gateway

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"time"

	"raftmq/transport/tlsconn"
)

// Every node takes gRPC calls and holds them through an election, and gRPC routes repeat the address that the client
// has used. So the gateway only copies bytes. What it adds is a reset when the node is silent and replaced, after which
// an SDK connects again and repeats its calls.

const (
	http2Preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
	// grpcProbe is how often the node of a gRPC connection is probed, and silencePoll how often the result is read.
	grpcProbe   = time.Second
	silencePoll = grpcProbe / 10
	// otherGroupAfter is how long a node counts as silent before its connections move to another broker group.
	otherGroupAfter = DefaultClientTimeout
)

var errNoPreface = errors.New("the client speaks neither remoting nor gRPC")

// relayGRPC copies between a client, whose bytes come from stream, and the present leader.
func (g *Gateway) relayGRPC(ctx context.Context, client net.Conn, stream io.Reader, to *destination) error {
	// A header of the PROXY protocol begins with the same letter, and a node might believe it.
	preface := make([]byte, len(http2Preface))
	if _, err := io.ReadFull(stream, preface); err != nil {
		return nil // The client has left.
	}
	if string(preface) != http2Preface {
		return errNoPreface
	}
	_ = client.SetReadDeadline(time.Time{}) // The node closes an idle connection.

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	n, conn, err := g.dialGRPC(ctx, client, to)
	if err != nil {
		return err
	}
	g.wg.Go(func() {
		defer cancel()
		if _, err := conn.Write(preface); err == nil {
			_, _ = io.Copy(conn, stream) // Each side learns of an error by the end of its connection.
		}
		sleep(ctx, lastResponses)
	})
	g.wg.Go(func() {
		defer cancel()
		if _, err := io.Copy(client, conn); err == nil {
			sleep(ctx, lastResponses) // The reset must not overtake the last responses of a node that stops.
		}
	})
	for waited := silencePoll; sleep(ctx, silencePoll) && n.ctx.Err() == nil; waited += silencePoll {
		if g.cluster.isReplaced(n, to) {
			return errSilent
		}
		if waited%grpcProbe == 0 {
			n.probe()
		}
	}
	return nil
}

// isReplaced reports whether a node is silent, and a new connection to a port would reach a working node. A slow link
// delays probes too, so a short silence counts only if the node's own broker group has elected another leader.
func (c *cluster) isReplaced(n *node, to *destination) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n.silentSince.IsZero() || !to.confirmed {
		return false
	}
	return to.name == n.brokerGroup || time.Since(n.silentSince) >= otherGroupAfter
}

// dialGRPC connects to the leader, and waits for an election if it must.
func (g *Gateway) dialGRPC(ctx context.Context, client net.Conn, to *destination) (*node, net.Conn, error) {
	late := time.After(g.cfg.ClientTimeout - responseMargin)
	for {
		n, changed := g.cluster.confirmedNode(to)
		err := g.cluster.problem(to)
		if n != nil {
			n.probe()
			var conn net.Conn
			conn, err = g.dial(ctx, n.address, proxyHeader(client), g.grpcTLS(client))
			if err == nil {
				return n, conn, nil
			}
		}
		select {
		case <-changed:
		case <-time.After(maxRelink):
		case <-late:
			return nil, nil, errors.Join(errors.New("no node takes the calls of this gRPC client"), err)
		case <-ctx.Done():
			return nil, nil, ctx.Err()
		}
	}
}

// grpcTLS returns the TLS for a gRPC client's connection to a node. If only the client uses TLS, the gateway does what
// the SDKs do: it encrypts, and accepts any certificate.
func (g *Gateway) grpcTLS(client net.Conn) *tlsconn.Dialer {
	if _, secure := client.(*tlsconn.Conn); !secure && g.cfg.TLS == nil {
		return nil
	}
	return &tlsconn.Dialer{Config: func(host string) *tls.Config {
		config := &tls.Config{InsecureSkipVerify: true, MinVersion: tls.VersionTLS12}
		if g.cfg.TLS != nil {
			config = g.cfg.TLS.Config(host).Clone()
		}
		config.NextProtos = []string{"h2"}
		return config
	}}
}
