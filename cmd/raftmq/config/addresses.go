package config

import (
	"fmt"
	"net"
	"net/netip"

	"raftmq/cmd/raftmq/setting"
)

// CompleteAddresses derives the advertised address of each port that has none. Message ids and
// gossip need IP addresses; clients and other nodes take host names too.
func (c *Node) CompleteAddresses() error {
	for _, p := range append(c.Ports(), c.ExternalPorts()...) {
		if *p.Advertise != "" {
			continue
		}
		host, portNumber, err := net.SplitHostPort(*p.Listen)
		if err != nil {
			return err // The default is well formed, and other malformed values were refused.
		}
		if c.AdvertiseHost != "" {
			host = c.AdvertiseHost
		} else if host, err = listenerHost(host); err != nil {
			return badListener(p.Name, *p.Listen, err)
		}
		*p.Advertise = net.JoinHostPort(host, portNumber)
	}
	c.completeExternal()
	var err error
	if c.GossipAdvertise, err = withIP(c.GossipAdvertise, c.GossipAddress); err != nil {
		return badListener("gossip", c.GossipAddress, err)
	}
	if c.MessageIDAddress != "" {
		return nil
	}
	if c.MessageIDAddress, err = withIP(c.ClientAdvertise, c.ClientAddress); err != nil {
		return badListener("client", c.ClientAddress, err)
	}
	return nil
}

// badListener is the error of a port whose own address is not known.
func badListener(port, listen string, err error) error {
	return setting.WrapFlagError(port+"-address", listen,
		fmt.Errorf("%w; allowed: an address of this machine, or 0.0.0.0 for all of them", err))
}

// withIP resolves the host name of an advertised address. If that gives no address that others can reach, it returns
// the address at which the port listens. This happens in a pod whose name has no record yet, and on a machine that maps
// its own name to 127.0.1.1.
func withIP(advertise, listen string) (string, error) {
	host, portNumber, err := net.SplitHostPort(advertise)
	if err != nil {
		return "", err
	}
	if _, err := netip.ParseAddr(host); err == nil {
		return advertise, nil
	}
	listenHost, _, err := net.SplitHostPort(listen)
	if err != nil {
		return "", err
	}
	own, err := listenerHost(listenHost)
	if err != nil {
		return "", err
	}
	ip, err := resolve(host)
	if err != nil || ip.IsLoopback() && !netip.MustParseAddr(own).IsLoopback() {
		return net.JoinHostPort(own, portNumber), nil
	}
	return net.JoinHostPort(ip.String(), portNumber), nil
}

// listenerHost is the IP address under which a listener on host is reached.
func listenerHost(host string) (string, error) {
	ip, err := netip.ParseAddr(host)
	switch {
	case host == "" || err == nil && ip.IsUnspecified():
		return interfaceAddress()
	case err == nil:
		return host, nil
	}
	ip, err = resolve(host)
	return ip.String(), err
}

// resolve looks a name up; IPv4 comes before IPv6.
func resolve(host string) (netip.Addr, error) {
	list, err := net.LookupIP(host)
	if err != nil {
		return netip.Addr{}, err
	}
	best := list[0]
	for _, ip := range list {
		if ip.To4() != nil {
			best = ip.To4()
			break
		}
	}
	ip, _ := netip.AddrFromSlice(best)
	return ip, nil
}

// interfaceAddress is this machine's first global address, IPv4 before IPv6, and 127.0.0.1 on a
// machine with loopback alone.
func interfaceAddress() (string, error) {
	addrs, err := net.InterfaceAddrs()
	if err != nil {
		return "", fmt.Errorf("list this machine's addresses: %w", err)
	}
	var v6 string
	for _, a := range addrs {
		ipNet, ok := a.(*net.IPNet)
		if !ok || !ipNet.IP.IsGlobalUnicast() {
			continue
		}
		if ipNet.IP.To4() != nil {
			return ipNet.IP.String(), nil
		}
		if v6 == "" {
			v6 = ipNet.IP.String()
		}
	}
	if v6 != "" {
		return v6, nil
	}
	return "127.0.0.1", nil
}
