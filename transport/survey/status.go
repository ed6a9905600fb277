package survey

import (
	"slices"

	"raftmq/transport/api"
)

// Status is the wire's NodeStatus with the questions that tools ask of it.
type Status struct{ api.NodeStatus }

// Self is the node as a peer.
func (s *Status) Self() api.PeerStatus {
	for _, p := range s.Peers {
		if p.NodeID == s.NodeID {
			return p
		}
	}
	return api.PeerStatus{NodeID: s.NodeID, Leader: s.Ready}
}

// Suffrage is a member's as this node sees it.
func (s *Status) Suffrage(nodeID string) string { return s.Peer(nodeID).Suffrage }

// Peer is a member as this node sees it.
func (s *Status) Peer(nodeID string) api.PeerStatus {
	for _, p := range s.Peers {
		if p.NodeID == nodeID {
			return p
		}
	}
	return api.PeerStatus{NodeID: nodeID, Suffrage: "none"}
}

// gone reports whether a peer is neither a member nor running: it was removed, or has left. Gossip lists it for days.
func (s *Status) gone(p api.PeerStatus) bool {
	return p.Suffrage == "none" && (p.Gossip == "left" || p.Gossip == "failed" && s.inCluster())
}

// inCluster reports whether this node has a configuration: before, it does not know who is a member.
func (s *Status) inCluster() bool {
	return slices.ContainsFunc(s.Peers, func(p api.PeerStatus) bool { return p.Suffrage != "none" })
}

// RoleText is a node's role with what restricts it.
func RoleText(s *Status) string {
	role := s.Role
	switch {
	case s.Role == "leader" && !s.Ready:
		role = "leader, not ready"
	case s.NeverVotes:
		role = "never votes"
	case s.Suffrage(s.NodeID) == "nonvoter":
		role = s.Role + ", no vote"
	}
	if s.Drain != nil {
		role += ", draining"
	}
	return role
}
