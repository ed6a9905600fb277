package replica

import (
	"net/netip"
	"slices"

	"raftmq/cmd/raftmq/config"
	"raftmq/membership"
	"raftmq/transport"
)

// externalServer returns the server of the external port that a setting names, or nil for another setting.
func (p *ports) externalServer(setting string) *transport.Server {
	switch setting {
	case "external-address":
		return p.server
	case "external-standby-address":
		return p.standbyServer
	}
	return nil
}

// listenBelowExternal opens the VIP channels of the external ports, where they are free.
func (p *ports) listenBelowExternal() {
	if p.cfg.VipChannelAddress == config.Off {
		return
	}
	for _, external := range p.cfg.ExternalPorts() {
		host, port := config.SplitPort(*external.Listen)
		l, err := p.listenUnowned(host, port-vipDistance)
		if err != nil {
			p.logger.Info("port is not free", "for", "the VIP channel of --"+external.Name+"-address", "error", err)
			continue
		}
		p.externalServer(external.Name + "-address").ServeExternal(l)
	}
}

// advertise changes the external address that routes name for this node.
func (p *ports) advertise(address string) error {
	p.advertising.Lock()
	defer p.advertising.Unlock()
	return p.cfg.Advertise(address, func(address string) error {
		err := p.members.UpdateTags(func(t *membership.Tags) { t.ExternalAddr = address })
		if err == nil {
			p.addresses.Accept(externalSetting)
		}
		return err
	})
}

// announceExternal takes the external address out of routes while it is withheld, and puts it back afterwards.
func (p *ports) announceExternal() {
	p.advertising.Lock()
	defer p.advertising.Unlock()
	address := p.addresses.Filter(externalSetting, p.cfg.External().Address)
	if address == p.members.Self().ExternalAddr {
		return
	}
	if err := p.members.UpdateTags(func(t *membership.Tags) { t.ExternalAddr = address }); err != nil {
		p.logger.Warn("could not announce the external address by gossip", "error", err)
	}
}

// externalLeader returns the leader's external address, also in the form that message ids can hold. Both are zero if
// there is none. A host name has that form only on its own node, which has resolved it.
func (r *Replica) externalLeader() (address string, host netip.AddrPort) {
	leader := r.raft.State().LeaderID
	if leader == r.cfg.NodeID {
		if r.addresses.Withheld(externalSetting) != nil {
			return "", netip.AddrPort{}
		}
		own := r.cfg.External()
		return own.Address, own.Host
	}
	m, _ := r.members.Member(leader)
	host, _ = netip.ParseAddrPort(m.ExternalAddr)
	return m.ExternalAddr, host
}

// isExternalHost reports whether the host of a message id may be a node's external address.
func (r *Replica) isExternalHost(host netip.AddrPort) bool {
	return slices.ContainsFunc(r.members.Members(), func(m membership.Member) bool {
		name, port := config.SplitPort(m.ExternalAddr)
		ip, err := netip.ParseAddr(name)
		return port == int(host.Port()) && (err != nil || ip == host.Addr())
	})
}
