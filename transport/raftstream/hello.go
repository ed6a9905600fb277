package raftstream

import (
	"crypto/tls"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"raftmq/fsm/clusterid"
	"raftmq/transport/tlsconn"
)

// Both ends of a connection identify themselves before Raft sends anything. Raft itself knows a
// peer by its address only: a node that took over the address of another one, of this cluster or of
// a foreign one, would be sent entries, and its answers would count for the other.
//
//	0  4  magic "RMQH"
//	4  1  version, 1
//	5  1  zero
//	6  2  length of what follows, big-endian
//	8     JSON: of the dialler a Hello, of the listener a verdict
const (
	helloMagic   = "RMQH"
	helloVersion = 1
	helloHead    = 8
	maxHello     = 4096
	// helloTimeout bounds a listener's wait for the hello of a connection that was accepted.
	helloTimeout = 10 * time.Second
)

var (
	// ErrPeer: the node at the other end is not the expected one. It comes with the reason.
	ErrPeer = errors.New("raftstream: wrong peer")
	// ErrHello: the bytes received are not a hello of RaftMQ.
	ErrHello = errors.New("raftstream: malformed hello")
)

// Hello identifies the node that connects, and the node that it expects.
type Hello struct {
	NodeID string `json:"nodeId"`
	// To is the node id that should listen there, "" when it is not known.
	To            string `json:"to,omitempty"`
	ClusterName   string `json:"clusterName"`
	BrokerGroup   string `json:"group"`                // broker name
	BrokerGroupID string `json:"clusterId,omitempty"`  // "" while the node does not know it
	Compresses    bool   `json:"compresses,omitempty"` // it offers to compress what it sends
	// Identifies only asks who listens (HasTwin).
	Identifies bool `json:"identifies,omitempty"`
}

type verdict struct {
	Error string `json:"error,omitempty"`
	// HeartbeatTimeout is the listener's, in nanoseconds; 0: an earlier build, or not configured.
	HeartbeatTimeout time.Duration `json:"heartbeatTimeout,omitempty"`
	// BrokerGroupID is the listener's, if it differs from the dialler's and the names do not.
	BrokerGroupID string `json:"clusterId,omitempty"`
	// Compressed accepts the dialler's offer.
	Compressed bool `json:"compressed,omitempty"`
	// Process is the response to Hello.Identifies, which also gets BrokerGroupID if it names the listener.
	Process string `json:"process,omitempty"`
}

// refusal returns why self rejects the sender of h, "" when it accepts it.
func (h *Hello) refusal(self *Hello) string {
	switch {
	case h.ClusterName != self.ClusterName:
		return fmt.Sprintf("this is node %s of cluster %s, not of %s", self.NodeID, self.ClusterName, h.ClusterName)
	case h.BrokerGroupID != "" && self.BrokerGroupID != "" && h.BrokerGroupID != self.BrokerGroupID:
		return fmt.Sprintf("this is node %s of another cluster of the name %s, with id %s, not %s", self.NodeID,
			self.ClusterName, self.BrokerGroupID, h.BrokerGroupID)
	case h.BrokerGroupID == "" && clusterid.IsSuccessor(self.BrokerGroupID):
		// It may be a member of a former generation. A member of this one has nothing to say before it knows the id.
		return fmt.Sprintf("this is node %s of cluster %s, which hears only nodes that know that id", self.NodeID,
			self.BrokerGroupID)
	case h.BrokerGroup != self.BrokerGroup:
		return fmt.Sprintf("this is node %s of broker group %s, not of %s", self.NodeID, self.BrokerGroup,
			h.BrokerGroup)
	case h.To != "" && h.To != self.NodeID:
		return fmt.Sprintf("this is node %s, not %s", self.NodeID, h.To)
	}
	return ""
}

func appendHello(dst []byte, v any) ([]byte, error) {
	b, err := json.Marshal(v)
	if err != nil {
		return dst, fmt.Errorf("%w: %w", ErrHello, err)
	}
	if len(b) > maxHello {
		return dst, fmt.Errorf("%w: %d bytes, at most %d", ErrHello, len(b), maxHello)
	}
	dst = append(dst, helloMagic...)
	dst = append(dst, helloVersion, 0)
	dst = binary.BigEndian.AppendUint16(dst, uint16(len(b)))
	return append(dst, b...), nil
}

func writeHello(w io.Writer, v any) error {
	b, err := appendHello(nil, v)
	if err == nil {
		_, err = w.Write(b)
	}
	return err
}

// readHello reads exactly one message from r into v.
func readHello(r io.Reader, v any) error {
	var head [helloHead]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return fmt.Errorf("%w: %w", ErrHello, err)
	}
	if string(head[:4]) != helloMagic {
		return fmt.Errorf("%w: magic %q", ErrHello, head[:4])
	}
	if head[4] != helloVersion {
		return fmt.Errorf("%w: version %d, this raftmq speaks %d", ErrHello, head[4], helloVersion)
	}
	n := binary.BigEndian.Uint16(head[6:])
	if head[5] != 0 || n > maxHello {
		return fmt.Errorf("%w: %d bytes, at most %d", ErrHello, n, maxHello)
	}
	b := make([]byte, n)
	if _, err := io.ReadFull(r, b); err != nil {
		return fmt.Errorf("%w: %w", ErrHello, err)
	}
	if err := json.Unmarshal(b, v); err != nil {
		return fmt.Errorf("%w: %w", ErrHello, err)
	}
	return nil
}

// greet is the dialler's part, within the given time.
func (l *Layer) greet(made *conn, target string, timeout time.Duration) error {
	c, hello := made.Conn, l.cfg.Self()
	hello.Compresses = l.cfg.Compress
	if l.cfg.Expect != nil {
		hello.To = l.cfg.Expect(target)
	}
	v, err := l.exchange(c, hello, timeout)
	if err != nil {
		return err
	}
	if v.Error != "" {
		l.reportOther(c, hello.To, target, v.BrokerGroupID)
		return fmt.Errorf("%w: %s", ErrPeer, v.Error)
	}
	l.timeouts.Store(target, v.HeartbeatTimeout)
	if v.Compressed {
		made.out = compressTo(made.send)
	}
	return c.SetDeadline(time.Time{})
}

// exchange sends a hello to the node that it names, and reads the verdict.
func (l *Layer) exchange(c net.Conn, hello Hello, timeout time.Duration) (v verdict, err error) {
	if err := l.proven(c, hello.To); err != nil {
		return v, err
	}
	if timeout > 0 {
		if err := c.SetDeadline(time.Now().Add(timeout)); err != nil {
			return v, err
		}
	}
	if err := writeHello(c, hello); err != nil {
		return v, err
	}
	err = readHello(c, &v)
	return v, err
}

// welcome is the listener's part.
func (l *Layer) welcome(c *conn) error {
	if err := c.Conn.SetDeadline(time.Now().Add(helloTimeout)); err != nil {
		return err
	}
	var h Hello
	if err := readHello(c.Conn, &h); err != nil {
		return err
	}
	if h.Identifies {
		return l.identify(c, &h)
	}
	self := l.cfg.Self()
	v := verdict{Error: h.refusal(&self), HeartbeatTimeout: l.cfg.HeartbeatTimeout}
	if v.Compressed = h.Compresses && l.cfg.Distant; v.Compressed {
		c.in = decompressFrom(c.Conn)
	}
	if err := l.proven(c.Conn, h.NodeID); err != nil {
		v.Error = err.Error()
	} else if tlsState(c.Conn) != nil && h.NodeID == "" {
		v.Error = "it does not say which node it is"
	} else if h.differsInID(&self) {
		v.BrokerGroupID = self.BrokerGroupID
		host, _, _ := net.SplitHostPort(c.RemoteAddr().String())
		l.reportOther(c.Conn, h.NodeID, host, h.BrokerGroupID)
	} else if v.Error == "" {
		v.Error = l.admit(c, &h)
	}
	if err := writeHello(c.Conn, v); err != nil {
		return err
	}
	if v.Error != "" {
		return fmt.Errorf("%w: refused node %s of cluster %s: %s", ErrPeer, h.NodeID, h.ClusterName, v.Error)
	}
	return c.Conn.SetDeadline(time.Time{})
}

// tlsState returns nil for a plain connection.
func tlsState(c net.Conn) *tls.ConnectionState {
	switch c := c.(type) {
	case *tlsconn.Conn:
		state := c.ConnectionState()
		return &state
	case *tlsconn.Accepted:
		return c.State()
	}
	return nil
}

// proven returns an error if the peer's certificate is not that of the node. A plain connection proves nothing, and an
// unknown node id "" is any node.
func (l *Layer) proven(c net.Conn, nodeID string) error {
	state := tlsState(c)
	if state == nil {
		return nil
	}
	if len(state.PeerCertificates) == 0 {
		return fmt.Errorf("%w: it has no certificate", ErrPeer)
	}
	if leaf := state.PeerCertificates[0]; nodeID != "" && !l.cfg.Names(leaf, nodeID) {
		return fmt.Errorf("%w: its certificate is that of %s, not of %s", ErrPeer, leaf.Subject.CommonName, nodeID)
	}
	return nil
}
