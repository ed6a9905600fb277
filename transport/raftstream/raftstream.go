// Package raftstream is the stream layer under raft.NetworkTransport: Raft's own port, plain or
// TLS, with tracked connections whose ends identify each other (see Hello). It may compress the
// bytes that follow, but does not inspect them.
package raftstream

import (
	"context"
	"crypto/rand"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"raftmq/transport/dial"
	"raftmq/transport/tlsconn"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// keepAlive detects a peer that has vanished without closing the connection within about half a
// minute, also on connections that Raft keeps in its pool.
var keepAlive = net.KeepAliveConfig{Enable: true, Idle: 10 * time.Second, Interval: 5 * time.Second, Count: 4}

// Errors of a Layer.
var (
	// ErrClosed is returned by Dial and Accept after Close.
	ErrClosed = errors.New("raftstream: closed")
	// ErrNotAdvertisable is returned by Listen for an address that peers cannot dial.
	ErrNotAdvertisable = errors.New("raftstream: address cannot be advertised")
)

// Config of Open.
type Config struct {
	Bind string // host:port to listen on
	// Advertise is the host:port under which peers dial this node; default is the bound address, which must then
	// name a host. Port 0 stands for the bound port.
	Advertise string
	// Port and Dialer, when set, speak TLS with peers. Port must ask for certificates.
	Port   *tlsconn.Port
	Dialer *tlsconn.Dialer
	// Names reports whether a certificate is that of a node. A peer must be the one that its certificate names. Needed
	// with Port.
	Names func(c *x509.Certificate, nodeID string) bool
	// DialFilter, when set, may refuse a target before it is dialled: an in-process test cuts a node off with it,
	// together with CloseConns and its twins on the peers.
	DialFilter func(target string) error
	// Self returns this node's identity; it is called for each connection, since a node learns its
	// cluster's id late. nil: no identities are exchanged; then all nodes of a cluster must have
	// nil. Expect is the id of the node that should listen at an address, "" when unknown; nil:
	// never known.
	Self   func() Hello
	Expect func(address string) (nodeID string)
	// OnOtherCluster is called for a peer that is refused, or refuses this node, because their cluster ids differ.
	// With Port, only a peer that has shown its certificate is reported.
	OnOtherCluster func(nodeID, address, clusterID string)
	// HeartbeatTimeout of this node's Raft, which is sent to peers when they connect; see
	// PeerHeartbeatTimeout.
	HeartbeatTimeout time.Duration
	// Compress offers to compress what this node sends, and Distant accepts that offer from its peers.
	Compress, Distant bool
	Logger            hclog.Logger
}

// Layer is a raft.StreamLayer.
type Layer struct {
	cfg       Config
	logger    hclog.Logger
	listener  net.Listener
	advertise addr
	process   string   // random; it tells this layer from that of a twin
	timeouts  sync.Map // address → heartbeat timeout of the node that was last met there

	mu     sync.Mutex // guards what follows
	conns  map[*conn]struct{}
	from   map[string]int // node id → open connections that it has made
	closed bool
	// strangers are the accepted connections whose hello has not come yet, the oldest first.
	strangers []*conn
}

var _ raft.StreamLayer = (*Layer)(nil)

// addr is a net.Addr that may hold a host name, which the peers resolve.
type addr string

func (addr) Network() string  { return "tcp" }
func (a addr) String() string { return string(a) }

// Listen opens a plain layer.
func Listen(bind, advertise string, logger hclog.Logger) (*Layer, error) {
	return Open(Config{Bind: bind, Advertise: advertise, Logger: logger})
}

// Open listens.
func Open(cfg Config) (*Layer, error) {
	if cfg.Logger == nil {
		cfg.Logger = hclog.NewNullLogger()
	}
	lc := net.ListenConfig{KeepAliveConfig: keepAlive}
	listener, err := lc.Listen(context.Background(), "tcp", cfg.Bind)
	if err != nil {
		return nil, fmt.Errorf("raftstream: %w", err)
	}
	advertise, err := advertised(cfg.Advertise, listener.Addr())
	if err != nil {
		_ = listener.Close()
		return nil, err
	}
	return &Layer{
		cfg:       cfg,
		logger:    cfg.Logger.Named("raftstream"),
		listener:  listener,
		advertise: advertise,
		process:   rand.Text(),
		conns:     make(map[*conn]struct{}),
		from:      make(map[string]int),
	}, nil
}

// advertised completes and checks the address for the peers.
func advertised(configured string, bound net.Addr) (addr, error) {
	if configured == "" {
		configured = bound.String()
	}
	host, port, err := net.SplitHostPort(configured)
	if err != nil {
		return "", fmt.Errorf("%w: %q: %w", ErrNotAdvertisable, configured, err)
	}
	if ip := net.ParseIP(host); host == "" || ip != nil && ip.IsUnspecified() {
		return "", fmt.Errorf("%w: %q names no host", ErrNotAdvertisable, configured)
	}
	if port == "0" {
		if _, port, err = net.SplitHostPort(bound.String()); err != nil {
			return "", fmt.Errorf("%w: %q: %w", ErrNotAdvertisable, bound, err)
		}
	}
	return addr(net.JoinHostPort(host, port)), nil
}

// Addr is the advertised address.
func (l *Layer) Addr() net.Addr { return l.advertise }

// PeerHeartbeatTimeout is the heartbeat timeout of the process that was last connected to at an
// address, 0 when it did not announce it.
func (l *Layer) PeerHeartbeatTimeout(address string) time.Duration {
	timeout, _ := l.timeouts.Load(address)
	d, _ := timeout.(time.Duration)
	return d
}

// BoundAddr is the address it listens on.
func (l *Layer) BoundAddr() net.Addr { return l.listener.Addr() }

// Dial connects to a peer's advertised address and verifies the peer's identity (ErrPeer). timeout
// covers the TLS handshake, and then once more the greeting.
func (l *Layer) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	target := string(address)
	c, err := l.connect(target, timeout)
	if err != nil {
		return nil, err
	}
	if l.cfg.Self != nil {
		if err := l.greet(c, target, timeout); err != nil {
			_ = c.Close()
			return nil, fmt.Errorf("raftstream: dial %s: %w", target, err)
		}
	}
	return c, nil
}

// names keeps slow DNS from delaying an election. The greeting finds out if an address belongs to another node by now.
var names = dial.Dialer{Connect: (&net.Dialer{KeepAliveConfig: keepAlive}).DialContext}

// connect is Dial without the greeting.
func (l *Layer) connect(target string, timeout time.Duration) (*conn, error) {
	if l.cfg.DialFilter != nil {
		if err := l.cfg.DialFilter(target); err != nil {
			return nil, fmt.Errorf("raftstream: dial %s: %w", target, err)
		}
	}
	ctx, cancel := context.Background(), context.CancelFunc(func() {})
	if timeout > 0 {
		ctx, cancel = context.WithTimeout(ctx, timeout)
	}
	defer cancel()
	socket, err := l.cfg.Dialer.Dial(ctx, target, func(ctx context.Context) (net.Conn, error) {
		return names.DialContext(ctx, "tcp", target)
	})
	if err != nil {
		return nil, fmt.Errorf("raftstream: %w", err)
	}
	return l.track(socket)
}

// Connected reports whether a connection that a node has made is open. When a process ends, the
// system closes its connections; when it is paused, or too busy to send, they stay open.
func (l *Layer) Connected(nodeID string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.from[nodeID] > 0
}

// Accept waits for a peer. TLS handshake and greeting happen at the connection's first read, in Raft's own goroutine.
func (l *Layer) Accept() (net.Conn, error) {
	socket, err := l.listener.Accept()
	if err != nil {
		if errors.Is(err, net.ErrClosed) {
			return nil, ErrClosed
		}
		return nil, fmt.Errorf("raftstream: %w", err)
	}
	if l.cfg.Port != nil {
		socket = l.cfg.Port.Accepted(socket)
	}
	c, err := l.track(socket)
	if err == nil && l.cfg.Self != nil {
		l.addStranger(c)
	}
	if err != nil {
		return nil, err
	}
	return c, nil
}

func (l *Layer) track(socket net.Conn) (*conn, error) {
	c := &conn{Conn: socket, layer: l}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		_ = socket.Close()
		return nil, ErrClosed
	}
	l.conns[c] = struct{}{}
	return c, nil
}

// CloseConns closes all connections in both directions and keeps listening. Raft dials again.
func (l *Layer) CloseConns() {
	l.mu.Lock()
	conns := l.conns
	l.conns = make(map[*conn]struct{})
	l.mu.Unlock()
	for c := range conns {
		_ = c.Close()
	}
	l.logger.Debug("connections closed", "count", len(conns))
}

// Conns is the number of open connections.
func (l *Layer) Conns() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.conns)
}

// Close stops listening and closes all connections, those that Raft still holds in its pool included.
func (l *Layer) Close() error {
	l.mu.Lock()
	if l.closed {
		l.mu.Unlock()
		return nil
	}
	l.closed = true
	l.mu.Unlock()
	err := l.listener.Close()
	l.CloseConns()
	if err != nil {
		return fmt.Errorf("raftstream: %w", err)
	}
	return nil
}
