package raftstream

import (
	"fmt"
	"time"

	"raftmq/transport/tlsconn"

	"github.com/hashicorp/raft"
)

// Prove returns nil if the Raft port at an address shows the certificate of a node. It needs Config.Dialer.
func (l *Layer) Prove(address, nodeID string, timeout time.Duration) error {
	c, err := l.Dial(raft.ServerAddress(address), timeout)
	if err != nil {
		return err
	}
	defer c.Close()
	secure, ok := c.(*conn).Conn.(*tlsconn.Conn)
	if !ok || !l.cfg.Names(secure.ConnectionState().PeerCertificates[0], nodeID) {
		return fmt.Errorf("%w: %s does not show a certificate of %s", ErrPeer, address, nodeID)
	}
	return nil
}
