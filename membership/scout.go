package membership

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/hashicorp/memberlist"
)

// scoutName is no valid node id, so the scout is never taken for a member.
const scoutName = "(scout)"

// errScouted keeps the scout from merging what it has read.
var errScouted = errors.New("membership: the scout joins no node")

// sighting is the member list of the node at a gossip address.
type sighting struct {
	addr  string // with an IP address
	nodes []sightedNode
}

func (s sighting) has(matches func(Tags) bool) bool {
	return slices.ContainsFunc(s.nodes, func(n sightedNode) bool { return matches(n.Tags) })
}

// sightedNode is a living node in a sighting. err says why its tags cannot be read.
type sightedNode struct {
	Member
	raw *memberlist.Node
	err error
}

// scout reads the member lists behind an address without making this node known there. A host name can lead to several
// nodes, and found gets each list as it arrives. The error is nil if any node has responded.
//
// memberlist can read a list only in exchange for its own list. The scout is therefore a memberlist of its own, whose
// only node has left. Nodes of every release ignore such a list.
func (m *Membership) scout(addr string, found func(sighting)) error {
	s := &scout{Transport: m.transport, self: m.table.self().GossipAddr, found: found}
	c := listConfig(m.cfg, m.logger)
	c.Name, c.Merge, c.Transport, c.Keyring = scoutName, s, s, m.ring
	c.GossipInterval, c.ProbeInterval, c.PushPullInterval = 0, 0, 0
	c.BindPort = m.transport.GetAutoBindPort() // memberlist takes it for an address without a port
	c.AdvertiseAddr, c.AdvertisePort = "127.0.0.1", c.BindPort
	attempts := 1
	if m.ring != nil && m.cfg.AcceptPlain != nil {
		c.GossipVerifyIncoming, c.GossipVerifyOutgoing = false, false
		s.Transport = newMixedTransport(m.transport, m.ring, m.table.decrypts, m.cfg.AcceptPlain)
		attempts = 2 // That transport tries plain and encrypted streams by turns.
	}
	list, err := memberlist.Create(c)
	if err != nil {
		return fmt.Errorf("membership: start the scout: %w", err)
	}
	defer func() { _ = list.Shutdown() }()
	_ = list.Leave(0) // Without a member to tell, it neither waits nor fails.
	for range attempts {
		_, err = list.Join([]string{addr})
		if s.hasFound {
			return nil
		}
		if s.dialed == "" {
			break
		}
	}
	return joinError(addr, err)
}

// scout is the transport and the merge delegate of the scout's memberlist. It opens streams and receives nothing else.
// Join dials and merges on its caller's goroutine, so the fields need no lock.
type scout struct {
	memberlist.Transport
	self     string // this node's gossip address
	dialed   string // of the last stream
	found    func(sighting)
	hasFound bool
}

func (s *scout) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	conn, err := s.Transport.DialTimeout(addr, timeout)
	if err != nil {
		return nil, err
	}
	s.dialed = addr
	return conn, nil
}

func (*scout) PacketCh() <-chan *memberlist.Packet { return nil }
func (*scout) StreamCh() <-chan net.Conn           { return nil }
func (*scout) Shutdown() error                     { return nil }

// NotifyMerge reports the living nodes of a list, except this node.
func (s *scout) NotifyMerge(nodes []*memberlist.Node) error {
	seen := sighting{addr: s.dialed}
	for _, n := range nodes {
		if isGone(n) || n.Address() == s.self {
			continue
		}
		m, _, err := member(n)
		seen.nodes = append(seen.nodes, sightedNode{Member: m, raw: n, err: err})
	}
	s.hasFound = true
	s.found(seen)
	return errScouted
}
