// Package peers says what a replica knows about the other nodes of its broker group: their addresses and broker ids,
// whether their disks are full, and how far their clocks differ. It combines the replicated tables, Raft and gossip,
// and sends no request itself.
package peers

import (
	"slices"
	"sync/atomic"
	"time"

	"raftmq/fsm/metadata"
	"raftmq/fsm/raftnode"
	"raftmq/membership"

	"github.com/hashicorp/go-hclog"
)

// Config of New. All fields are required.
type Config struct {
	Self    string // this node's id
	Tables  *metadata.Tables
	Raft    *raftnode.Node
	Members *membership.Membership
	// ClockTolerance is the largest difference at which two clocks count as equal.
	ClockTolerance time.Duration
	Logger         hclog.Logger
}

// Peers is one replica's view of its group. All methods are quick. Only CheckDisks and CheckClocks must not be called
// concurrently with themselves.
type Peers struct {
	cfg Config

	caughtUp      atomic.Bool
	disksFull     atomic.Bool
	clockError    atomic.Int64
	clockCompared atomic.Bool
	clockWarned   time.Time // zero while the clocks agree
}

// New returns the view of a replica that has not caught up yet.
func New(cfg Config) *Peers { return &Peers{cfg: cfg} }

// CaughtUp reports whether this replica has, since its start, once held everything that its leader had applied. Before
// that it cannot know what exists (Never-Guess). A leader has caught up from the moment in which it takes writes.
func (p *Peers) CaughtUp() bool {
	if !p.caughtUp.Load() && p.cfg.Raft.State().Ready {
		p.SetCaughtUp()
	}
	return p.caughtUp.Load()
}

// SetCaughtUp records that the replica has caught up.
func (p *Peers) SetCaughtUp() { p.caughtUp.Store(true) }

// Alone reports whether no other node could lead.
func (p *Peers) Alone() bool {
	servers, err := p.cfg.Raft.Servers()
	servers = slices.DeleteFunc(servers, func(s raftnode.Server) bool {
		node, _ := p.cfg.Tables.Node(s.ID)
		return !s.Voter && node.NeverVotes
	})
	return err == nil && len(servers) <= 1
}

// Self returns this node's entry in the Raft configuration, if it has one with its present data.
func (p *Peers) Self() (self raftnode.Server, member bool) {
	servers, _ := p.cfg.Raft.Servers()
	incarnation := p.cfg.Members.Self().Incarnation
	for _, s := range servers {
		if s.ID == p.cfg.Self && s.Incarnation == incarnation {
			return s, true
		}
	}
	return self, false
}

// NeverVotes reports whether this node only keeps a copy. The setting has no effect on a node that has a vote: after a
// recovery that node must lead and serve, also if the setting was not removed.
func (p *Peers) NeverVotes() bool {
	self, _ := p.Self()
	return !self.Voter && p.cfg.Members.Self().NeverVotes
}

// Leader returns the leader's node id and client address; they are empty while no leader is known.
func (p *Peers) Leader() (nodeID, clientAddr string) {
	id := p.cfg.Raft.State().LeaderID
	if id == "" {
		return "", ""
	}
	return id, p.ClientAddr(id)
}

// Members returns the node ids of the Raft configuration, this node's included.
func (p *Peers) Members() (ids []string) {
	servers, _ := p.cfg.Raft.Servers()
	for _, s := range servers {
		ids = append(ids, s.ID)
	}
	return ids
}

// Voters returns the node ids of the voters, this node's included.
func (p *Peers) Voters() (ids []string) {
	servers, _ := p.cfg.Raft.Servers()
	for _, s := range servers {
		if s.Voter {
			ids = append(ids, s.ID)
		}
	}
	return ids
}

// ClientAddr returns a node's client address, or "" if it is not known.
func (p *Peers) ClientAddr(nodeID string) string {
	if node, ok := p.cfg.Tables.Node(nodeID); ok {
		return node.ClientAddr
	}
	m, _ := p.cfg.Members.Member(nodeID)
	return m.ClientAddr
}

// ClientAddrs returns the client addresses of the group's other nodes that serve clients.
func (p *Peers) ClientAddrs() (addrs []string) {
	for _, node := range p.cfg.Tables.ServingNodes() {
		if node.ID != p.cfg.Self && node.ClientAddr != "" {
			addrs = append(addrs, node.ClientAddr)
		}
	}
	return addrs
}

// RaftAddr returns the Raft address that a live node announces by gossip, or "".
func (p *Peers) RaftAddr(nodeID string) string {
	if m, ok := p.cfg.Members.Member(nodeID); ok && m.State == membership.Alive {
		return m.RaftAddr
	}
	return ""
}

// BrokerID returns the stable broker id that a node has as a follower, or 0 if it is not known.
func (p *Peers) BrokerID(nodeID string) int64 {
	node, _ := p.cfg.Tables.Node(nodeID)
	return node.Number
}

// ReplicaIDs returns the broker ids of the live nodes that serve clients and do not lead.
func (p *Peers) ReplicaIDs() (ids []int64) {
	leader := p.cfg.Raft.State().LeaderID
	for _, node := range p.cfg.Tables.ServingNodes() {
		if m, _ := p.cfg.Members.Member(node.ID); node.ID != leader && m.State == membership.Alive {
			ids = append(ids, node.Number)
		}
	}
	return ids
}
