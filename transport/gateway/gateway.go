// Package gateway is "raftmq gateway": a relay beside an application that hides changes of the leader from stock
// clients. It is the application's name server, and its routes name only its own ports. For each connection of a client
// (a session) it keeps one connection to the leader (a link), and repeats the open requests when the link changes.
//
// It stores nothing and holds no user's key. DESIGN.md explains why a repeated send is stored once and in its order.
package gateway

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"raftmq/commitlog/throttle"
	"raftmq/transport/dial"
	"raftmq/transport/tlsconn"

	"github.com/hashicorp/go-hclog"
)

const (
	// DefaultClientTimeout is the time that Java's and Go's clients give a send.
	DefaultClientTimeout = 3 * time.Second
	// MinClientTimeout leaves a request some time after the margin in which its error reaches the client.
	MinClientTimeout = 5 * responseMargin
	// MaxClientTimeout is well within the two minutes for which a leader recognizes a repeated send.
	MaxClientTimeout = time.Minute

	// maxConnections bounds the connections of clients, and with them the memory of their buffers.
	maxConnections = 2048
	// idleTimeout is after how long a silent client is disconnected, as a node would do it.
	idleTimeout = 2 * time.Minute
	acceptPause = 100 * time.Millisecond
)

// Config describes a Gateway. A field is required unless it has a default in parentheses.
type Config struct {
	// NameServers are client addresses of nodes. The gateway learns the other nodes from them.
	NameServers []string
	// Address is the name server address for clients. With port 0, the system chooses all ports.
	Address string
	// AdvertisedHost and AdvertisedPort are where clients reach the name server port, if it is published at another
	// address. The other ports keep their distances from it (the address at which each connection arrives).
	AdvertisedHost string
	AdvertisedPort int
	// Ports has the ports of broker groups by name (ports that follow from Address and the name).
	Ports map[string]int
	// ClientTimeout is how long clients wait for the response to a send (DefaultClientTimeout).
	ClientTimeout time.Duration
	// TLS is for the connections to the nodes (plain text).
	TLS    *tlsconn.Dialer
	Logger hclog.Logger // (none)

	// Listen and Dial open sockets (those of the system).
	Listen func(network, address string) (net.Listener, error)
	Dial   func(ctx context.Context, network, address string) (net.Conn, error)
}

// Gateway is a running gateway. Its methods may be called from any goroutine.
type Gateway struct {
	cfg     Config
	logger  hclog.Logger
	ports   *ports
	cluster *cluster
	counts  counts
	// heartbeats is the memory of all registrations.
	heartbeats *pool
	// clientTLS accepts plain text, and TLS from gRPC clients.
	clientTLS *tlsconn.Port
	logs      struct{ client, failed throttle.Throttle }

	draining    atomic.Bool
	serving     context.Context // ends after the drain
	stopServing context.CancelFunc

	ctx    context.Context // ends with Close
	cancel context.CancelFunc
	wg     sync.WaitGroup
}

// Start opens the gateway's ports and begins to look for the cluster, which need not be running.
func Start(cfg Config) (*Gateway, error) {
	cfg.ClientTimeout = cmp.Or(cfg.ClientTimeout, DefaultClientTimeout)
	if cfg.Listen == nil {
		cfg.Listen = net.Listen
	}
	if cfg.Dial == nil {
		cfg.Dial = new(dial.Dialer).DialContext
	}
	g := &Gateway{
		cfg:        cfg,
		logger:     cmp.Or(cfg.Logger, hclog.NewNullLogger()),
		heartbeats: newPool(),
		clientTLS:  (*tlsconn.Port)(nil).WithHTTP2(),
	}
	g.ctx, g.cancel = context.WithCancel(context.Background())
	g.serving, g.stopServing = context.WithCancel(g.ctx)
	g.cluster, g.ports = newCluster(g), &ports{g: g}
	if err := g.ports.openFirst(); err != nil {
		g.Close()
		return nil, err
	}
	g.cluster.start()
	return g, nil
}

// Address returns the name server address for clients.
func (g *Gateway) Address() string { return g.ports.address(g.ports.nameServer) }

// Close closes all ports and connections, and waits for all goroutines.
func (g *Gateway) Close() {
	g.cancel()
	g.wg.Wait()
}

// accept serves the connections to one port until the listener is closed.
func (g *Gateway) accept(l net.Listener, to *destination) {
	for {
		socket, err := l.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			g.warnOfClient(l.Addr(), err)
			sleep(g.ctx, acceptPause)
			continue
		}
		if g.counts.connections.Add(1) > maxConnections {
			g.counts.connections.Add(-1)
			g.warnOfClient(socket.RemoteAddr(), errTooManyConnections)
			_ = socket.Close()
			continue
		}
		g.wg.Go(func() {
			defer g.counts.connections.Add(-1)
			g.warnOfClient(socket.RemoteAddr(), g.serve(quiet(socket), to))
		})
	}
}

// serve relays one connection of a client, and returns why it has ended.
func (g *Gateway) serve(socket net.Conn, to *destination) error {
	ctx, cancel := context.WithCancel(g.cluster.lifetime())
	defer cancel()
	// Java's clients before 5.1.3 fail their open requests after a reset, but not after an orderly close.
	resetOnClose(socket)
	context.AfterFunc(ctx, func() { _ = socket.Close() })

	_ = socket.SetReadDeadline(time.Now().Add(idleTimeout)) // It fails only if the next read does.
	secure, first, err := g.clientTLS.Open(socket)
	switch {
	case errors.Is(err, tlsconn.ErrHandshake):
		return errClientTLS
	case err != nil:
		return nil // The client has sent nothing.
	case secure != nil:
		return g.relayGRPC(ctx, secure, secure, to)
	}
	stream := io.MultiReader(bytes.NewReader([]byte{first}), socket)
	if first == http2Preface[0] {
		return g.relayGRPC(ctx, socket, stream, to)
	}
	return newSession(ctx, g, socket, to).run(stream)
}

var (
	errTooManyConnections = errors.New("the gateway has as many connections as it allows; run a further gateway")
	errClientTLS          = errors.New("the TLS handshake failed; turn TLS off in the client, " +
		"and give the gateway --tls-ca")
)

// warnOfClient logs why the gateway has closed or refused a connection. err is nil after an ordinary end.
func (g *Gateway) warnOfClient(address net.Addr, err error) {
	if err == nil || g.ctx.Err() != nil {
		return
	}
	g.counts.dropped.Add(1)
	if ok, suppressed := g.logs.client.Allow(time.Now()); ok {
		g.logger.Warn("closed the connection of a client", "address", address.String(), "reason", err,
			"suppressed", suppressed)
	}
}

func resetOnClose(socket net.Conn) { setLinger(socket, 0) }

func setLinger(socket net.Conn, seconds int) {
	if tcp, ok := socket.(interface{ SetLinger(int) error }); ok {
		_ = tcp.SetLinger(seconds) // It fails only for a closed socket.
	}
}

// addrPort gives an IPv4 address in its short form, also at a listener for both families.
func addrPort(a net.Addr) netip.AddrPort {
	parsed, _ := netip.ParseAddrPort(a.String())
	return netip.AddrPortFrom(parsed.Addr().Unmap().WithZone(""), parsed.Port())
}

// sleep waits for a time, and returns false if ctx has ended first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// signal wakes the goroutine that waits for a channel of capacity 1.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
