package route

import (
	"cmp"

	"raftmq/membership"
)

// External returns the Router for clients that ask at an external port. Its routes name the nodes' external addresses,
// which only gossip knows, and a standby name only if a node has an external standby port.
func (r *Router) External() *Router {
	external := *r
	external.external = true
	if gossip := r.cfg.Gossip; gossip != nil {
		external.cfg.Gossip = func() []membership.Member { return externalMembers(gossip()) }
	}
	return &external
}

// externalMembers returns members with their external addresses in place of the others. A node without one keeps its
// client address, which may work from outside too.
func externalMembers(members []membership.Member) []membership.Member {
	out := make([]membership.Member, len(members))
	for i, m := range members {
		m.ClientAddr, m.StandbyAddr = cmp.Or(m.ExternalAddr, m.ClientAddr), m.ExternalStandbyAddr
		out[i] = m
	}
	return out
}
