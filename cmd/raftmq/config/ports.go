package config

import (
	"net"
	"net/netip"
	"strconv"

	"raftmq/cmd/raftmq/setting"
	"raftmq/membership/route"
)

// Values of VipChannelAddress and StandbyAddress that are not addresses. StandbyNames can be Auto too.
const (
	Auto = "auto"
	Off  = "off"
)

// Port is one of the four ports that every node has, or an external one.
type Port struct {
	Name      string // Its settings are NAME-address and NAME-advertise.
	Listen    *string
	Advertise *string
}

// Ports returns the four ports with their addresses.
func (c *Node) Ports() []Port {
	return []Port{
		{"client", &c.ClientAddress, &c.ClientAdvertise},
		{"raft", &c.RaftAddress, &c.RaftAdvertise},
		{"gossip", &c.GossipAddress, &c.GossipAdvertise},
		{"http", &c.HTTPAddress, &c.HTTPAdvertise},
	}
}

// ListenConflict finds an earlier port that listens where port i does.
func (c *Node) ListenConflict(i int) *setting.Conflict {
	all := c.Ports()
	return conflictWith(all[:i], *all[i].Listen)
}

// BesideConflict finds one of the four ports that listens at the address of a further port.
func (c *Node) BesideConflict(address string) *setting.Conflict {
	return conflictWith(c.Ports(), address)
}

func conflictWith(ports []Port, address string) *setting.Conflict {
	for _, p := range ports {
		if setting.SameListener(address, *p.Listen) {
			return &setting.Conflict{With: p.Name + "-address", Reason: "each needs a port of its own"}
		}
	}
	return nil
}

// AdvertiseConflict finds an earlier port that is advertised with the same address as port i.
func (c *Node) AdvertiseConflict(i int) *setting.Conflict {
	all := c.Ports()
	if *all[i].Advertise == "" {
		return nil // It could not be derived, which is already reported.
	}
	for _, p := range all[:i] {
		if *all[i].Advertise == *p.Advertise && c.ListenConflict(i) == nil {
			return &setting.Conflict{With: p.Name + "-advertise", Reason: "each port needs an address of its own"}
		}
	}
	return nil
}

// StandbyConflict refuses a setting that needs the standby port, if it is set and that port is turned off.
func (c *Node) StandbyConflict(set bool) *setting.Conflict {
	if set && c.StandbyAddress == Off {
		return &setting.Conflict{With: "standby-address", Reason: "standby names need a standby port"}
	}
	return nil
}

// StandbyChoice returns what the settings say about standby names. An address for the standby port turns them on.
func (c *Node) StandbyChoice() route.StandbyChoice {
	switch {
	case c.StandbyAddress == Off:
		return route.StandbyNever
	case c.StandbyNames == "false":
		return route.StandbyOff
	case c.StandbyNames == "true" || c.StandbyGiven() || c.ExternalStandbyAdvertise != "":
		return route.StandbyOn
	}
	return route.StandbyKept
}

// StandbyGiven reports whether the operator has named an address of the standby port.
func (c *Node) StandbyGiven() bool { return c.StandbyAddress != Auto || c.StandbyAdvertise != "" }

// IsLoopback reports whether only this machine can reach a host.
func IsLoopback(host string) bool {
	ip, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && ip.IsLoopback()
}

// SplitPort returns the parts of host:port, with an IP address in its usual form. The port is 0 if there is none.
func SplitPort(address string) (host string, port int) {
	host, text, err := net.SplitHostPort(address)
	if err != nil {
		return "", 0
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		host = ip.Unmap().String()
	}
	port, _ = strconv.Atoi(text)
	return host, port
}
