package raftstream

import (
	"io"
	"time"

	"raftmq/fsm/clusterid"
)

// HasTwin reports whether another process runs at an address as this node of this cluster. One of the two processes
// then has a copy of the other's data folder. The question has no effect on the node that is asked.
func (l *Layer) HasTwin(address string, timeout time.Duration) bool {
	self := l.cfg.Self()
	if self.BrokerGroupID == "" {
		return false
	}
	hello := self
	hello.To, hello.Identifies = self.NodeID, true
	if clusterid.IsSuccessor(self.BrokerGroupID) {
		hello.BrokerGroupID = "" // An earlier release would shut down at the id of a higher generation.
	}
	c, err := l.connect(address, timeout)
	if err != nil {
		return false
	}
	defer c.Close()
	v, err := l.exchange(c.Conn, hello, timeout)
	switch {
	case err != nil || v.Error != "":
		return false
	case v.Process == "": // An earlier release has accepted the hello as that of a peer.
		return hello.BrokerGroupID != ""
	}
	return v.Process != l.process && v.BrokerGroupID == self.BrokerGroupID
}

// identify is the listener's part of HasTwin. It returns io.EOF, so that the connection never reaches Raft.
func (l *Layer) identify(c *conn, h *Hello) error {
	v := verdict{Process: l.process}
	if self := l.cfg.Self(); h.To == self.NodeID && l.proven(c.Conn, h.To) == nil {
		v.BrokerGroupID = self.BrokerGroupID
	}
	if err := writeHello(c.Conn, v); err != nil {
		return err
	}
	return io.EOF
}
