package dial

import (
	"net"
	"slices"
	"strings"
	"sync/atomic"
)

// An open connection does not show that an address works, because the system of a frozen process still accepts it.

// demote makes an IP address the last choice of its name.
func (d *Dialer) demote(n *name, ip string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	n.demoted = slices.DeleteFunc(n.demoted, func(other string) bool {
		return other == ip || !slices.Contains(n.ips, other)
	})
	n.demoted = append(n.demoted, ip)
}

// observe makes a connection demote its IP address if it is closed without any response. It does so only if the name
// has another address of that family. Two families lead to the same process, which would see a new source address.
func (d *Dialer) observe(n *name, ip string, conn net.Conn) net.Conn {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, other := range n.ips {
		if other != ip && strings.Contains(other, ":") == strings.Contains(ip, ":") {
			return &observedConn{Conn: conn, unanswered: func() { d.demote(n, ip) }}
		}
	}
	return conn
}

// observedConn calls unanswered if it is closed before it has read a byte.
type observedConn struct {
	net.Conn
	unanswered func()
	decided    atomic.Bool
}

func (c *observedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if n > 0 {
		c.decided.Store(true)
	}
	return n, err
}

func (c *observedConn) Close() error {
	if !c.decided.Swap(true) {
		c.unanswered()
	}
	return c.Conn.Close()
}

// SetLinger is like the method of net.TCPConn.
func (c *observedConn) SetLinger(seconds int) error {
	if tcp, ok := c.Conn.(*net.TCPConn); ok {
		return tcp.SetLinger(seconds)
	}
	return nil
}
