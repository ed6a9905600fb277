package operator

import (
	"cmp"
	"context"
	"fmt"

	"raftmq/transport/api"
)

// advertise changes this node's external address.
func (o *Service) advertise(_ context.Context, req api.Advertisement) (api.Advertisement, error) {
	if err := o.cfg.Advertise(req.Address); err != nil {
		return api.Advertisement{}, fmt.Errorf("%w: %w", ErrRefused, err)
	}
	self := o.cfg.Members.Self()
	o.cfg.Logger.Info("the external address has changed", "external-advertise", self.ExternalAddr)
	return api.Advertisement{NodeID: self.NodeID, Address: self.ExternalAddr}, nil
}

// showExternal gives a status the addresses of the external side, so that a tool outside finds the other nodes.
func (o *Service) showExternal(s *api.NodeStatus) {
	s.External, s.LeaderAddress = true, ""
	s.Standby.Address, s.Standby.Problem = o.cfg.Members.Self().ExternalStandbyAddr, ""
	for i := range s.Peers {
		p := &s.Peers[i]
		p.ClientAddr = cmp.Or(p.ExternalAddr, p.ClientAddr)
	}
	for _, g := range s.BrokerGroups {
		for i, n := range g.Nodes {
			g.Nodes[i].ClientAddr = cmp.Or(n.ExternalAddr, n.ClientAddr)
		}
	}
}
