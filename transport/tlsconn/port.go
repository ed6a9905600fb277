// Package tlsconn serves TLS beside plain text on one port, and dials both. The first byte decides: a TLS handshake
// begins with 0x16, and nothing else that RaftMQ's ports speak does.
//
// It knows no certificates: they come with the configurations.
package tlsconn

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
)

const (
	// recordHandshake is the first byte of a TLS connection.
	recordHandshake = 0x16
	// handshakeTimeout bounds a handshake from its first byte on, so that peers that never finish one cost little.
	handshakeTimeout = 10 * time.Second
)

var (
	// ErrPlain: a peer speaks plain text where TLS is required.
	ErrPlain = errors.New("connection without TLS, which this port requires")
	// ErrHandshake: a TLS handshake failed. It comes with the reason.
	ErrHandshake = errors.New("TLS handshake failed")
)

// Port says how a listening port treats its connections.
type Port struct {
	Config *tls.Config
	// Required ports close connections without TLS, without an answer.
	Required bool
	// Tolerates, if not nil, lifts Required while it returns true. It is asked whenever a peer sends plain text.
	Tolerates func() bool
}

// RefusesPlain reports whether the plain text that a peer has just sent ends its connection. p may be nil.
func (p *Port) RefusesPlain() bool {
	return p != nil && p.Required && (p.Tolerates == nil || !p.Tolerates())
}

// Open waits for the peer's first byte. If it begins a TLS connection, Open returns that after its
// handshake; otherwise it returns nil and the byte. It sets no deadlines and does not close the
// socket, except when a handshake takes too long.
func (p *Port) Open(socket net.Conn) (*Conn, byte, error) {
	var first [1]byte
	for {
		n, err := socket.Read(first[:])
		if n > 0 {
			break
		}
		if err != nil {
			return nil, 0, err
		}
	}
	if first[0] != recordHandshake {
		if p.RefusesPlain() {
			return nil, 0, ErrPlain
		}
		return nil, first[0], nil
	}
	late := time.AfterFunc(handshakeTimeout, func() { _ = socket.Close() })
	c := newConn(socket, first[:], p.Config, tls.Server)
	err := c.Handshake()
	if !late.Stop() {
		err = fmt.Errorf("it took longer than %s", handshakeTimeout)
	}
	if err != nil {
		return nil, 0, fmt.Errorf("%w: %w", ErrHandshake, err)
	}
	return c, 0, nil
}

// Listen returns l with connections that Port treats when they are first read or written, on the
// goroutine that does so.
func (p *Port) Listen(l net.Listener) net.Listener { return &listener{l, p} }

type listener struct {
	net.Listener
	port *Port
}

func (l *listener) Accept() (net.Conn, error) {
	socket, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return l.port.Accepted(socket), nil
}

// Accepted is a connection of a Port before and after its first byte.
type Accepted struct {
	net.Conn // the socket
	port     *Port

	once   sync.Once
	secure atomic.Pointer[Conn] // nil: plain, or not open yet
	first  []byte               // of a plain connection, until it is read; only its reader looks at it
	err    error                // of Open
}

// Accepted returns an accepted socket as Listen does.
func (p *Port) Accepted(socket net.Conn) *Accepted { return &Accepted{Conn: socket, port: p} }

// Open waits for the peer's first byte and for a TLS handshake.
func (a *Accepted) Open() error {
	a.once.Do(func() {
		secure, first, err := a.port.Open(a.Conn)
		a.first, a.err = []byte{first}, err
		a.secure.Store(secure)
	})
	return a.err
}

// State is that of the TLS connection after Open, nil for a plain one.
func (a *Accepted) State() *tls.ConnectionState {
	secure := a.secure.Load()
	if secure == nil {
		return nil
	}
	state := secure.ConnectionState()
	return &state
}

// Read implements net.Conn.
func (a *Accepted) Read(b []byte) (int, error) {
	if err := a.Open(); err != nil {
		return 0, err
	}
	if secure := a.secure.Load(); secure != nil {
		return secure.Read(b)
	}
	if len(a.first) > 0 {
		n := copy(b, a.first)
		a.first = a.first[n:]
		return n, nil
	}
	n, err := a.Conn.Read(b)
	if n > 0 && a.port.RefusesPlain() {
		return 0, ErrPlain
	}
	return n, err
}

// Write implements net.Conn.
func (a *Accepted) Write(b []byte) (int, error) {
	if err := a.Open(); err != nil {
		return 0, err
	}
	if secure := a.secure.Load(); secure != nil {
		return secure.Write(b)
	}
	return a.Conn.Write(b)
}

// Close implements net.Conn.
func (a *Accepted) Close() error {
	if secure := a.secure.Load(); secure != nil {
		return secure.Close()
	}
	return a.Conn.Close()
}

// Dialer connects to ports of other nodes. A nil Dialer speaks plain text.
type Dialer struct {
	// Config returns the configuration for a connection to a host.
	Config func(host string) *tls.Config
	// OrPlain reports whether plain text is spoken to a server without TLS, while not all nodes have it. nil: never.
	OrPlain func() bool
	// Logger, if it is set before the first connection, is told when a ReloadingDialer cannot use its changed files.
	Logger hclog.Logger
}

// Dial connects to an address within ctx. connect makes a plain connection.
func (d *Dialer) Dial(
	ctx context.Context, address string, connect func(ctx context.Context) (net.Conn, error),
) (net.Conn, error) {
	socket, err := connect(ctx)
	if d == nil || err != nil {
		return socket, err
	}
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		_ = socket.Close()
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	c := newConn(socket, nil, d.Config(host), tls.Client)
	err = c.HandshakeContext(ctx)
	if err == nil {
		return c, nil
	}
	_ = socket.Close()
	if d.OrPlain != nil && d.OrPlain() && withoutTLS(err) && ctx.Err() == nil {
		return connect(ctx)
	}
	return nil, fmt.Errorf("%s: %w: %w", address, ErrHandshake, err)
}
