package raftnode

import (
	"time"

	"github.com/hashicorp/raft"
)

// Lag returns the age of the oldest committed entry that a member is not known to hold, or 0 if there is none. It is a
// lower bound if the member has stored nothing since this node leads, or if the entry was compacted. Leader only.
func (n *Node) Lag(s Server) time.Duration {
	c := n.link.contactOf(serverID(s.ID, s.Incarnation))
	if c.last == 0 {
		return max(n.cfg.Now().Sub(n.State().Since), 0)
	}
	if c.last >= n.raft.CommitIndex() {
		return 0
	}
	var e raft.Log
	if n.logs.GetLog(c.last+1, &e) == nil && !e.AppendedAt.IsZero() {
		return max(time.Since(e.AppendedAt), 0)
	}
	lag := time.Since(c.stored)
	if first, err := n.logs.FirstIndex(); err == nil && n.logs.GetLog(first, &e) == nil && !e.AppendedAt.IsZero() {
		lag = max(lag, time.Since(e.AppendedAt))
	}
	return lag
}

// NonvoterAddrs returns the Raft addresses of the other members that have no vote. NodeAt knows them afterwards.
func (n *Node) NonvoterAddrs() (addrs []raft.ServerAddress) {
	servers, _ := n.Servers()
	for _, s := range servers {
		if !s.Voter && s.ID != n.cfg.NodeID {
			addrs = append(addrs, n.link.where(serverID(s.ID, s.Incarnation), raft.ServerAddress(s.RaftAddr)))
		}
	}
	return addrs
}
