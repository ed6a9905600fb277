package gateway

import (
	"cmp"
	"fmt"
	"math"
	"net"
	"net/netip"
	"strconv"
)

// A request does not say for which broker group it is, so each broker group has a port of its own. Clients keep their
// routes across a restart of the gateway. A port therefore follows from the name alone, and never moves to another
// broker group.
const (
	// vipDistance is how far below a port old Java clients and tools connect.
	vipDistance = 2
	// portStep is the distance from the name server port to the home group's port, and between the further ports.
	portStep = 2 * vipDistance
	// furtherPorts is a prime, so two names that differ in one character never get the same port.
	furtherPorts = 251
	// HomeDistance is how far the home group's port is above the name server port.
	HomeDistance = portStep
	// MaxListenPort leaves room for the home group's port.
	MaxListenPort = math.MaxUint16 - portStep
	// MaxNameServerPort leaves room for the ports of all broker groups.
	MaxNameServerPort = math.MaxUint16 - (1+furtherPorts)*portStep
)

// ports opens the gateway's listeners.
type ports struct {
	g    *Gateway
	host string
	// base is the port of Config.Address, and nameServer the port that was opened for it.
	base, nameServer int
}

func (p *ports) address(port int) string { return net.JoinHostPort(p.host, strconv.Itoa(port)) }

// advertised returns the address of a port for a client whose connection has arrived at the IP address local.
func (p *ports) advertised(local netip.Addr, port int) string {
	cfg := &p.g.cfg
	if cfg.AdvertisedPort != 0 {
		port += cfg.AdvertisedPort - p.nameServer
	}
	return net.JoinHostPort(cmp.Or(cfg.AdvertisedHost, local.String()), strconv.Itoa(port))
}

// reachedAt returns the address for the message ids that tools get. A message id has no room for a name.
func (p *ports) reachedAt(local netip.AddrPort) netip.AddrPort {
	address, err := netip.ParseAddrPort(p.advertised(local.Addr(), int(local.Port())))
	if err != nil {
		return local
	}
	return address
}

// openFirst opens the ports that do not depend on the cluster.
func (p *ports) openFirst() error {
	host, port, err := net.SplitHostPort(p.g.cfg.Address)
	if err != nil {
		return err
	}
	p.host = host
	p.base, err = strconv.Atoi(port)
	if err != nil {
		return err
	}
	c := p.g.cluster
	c.mu.Lock()
	defer c.mu.Unlock()
	p.nameServer, err = p.open(p.base, c.names)
	if err != nil {
		return err
	}
	c.home.port, err = p.open(p.above(1), c.home)
	if err != nil {
		return fmt.Errorf("the gateway also needs the port %d above its name server port: %w", portStep, err)
	}
	return nil
}

// above returns the port that is some steps above the name server port, or 0 if the system chooses the ports.
func (p *ports) above(steps int) int {
	if p.base == 0 {
		return 0
	}
	return p.base + steps*portStep
}

// of returns the port that a further broker group is to have.
func (p *ports) of(name string) int {
	if port, ok := p.g.cfg.Ports[name]; ok {
		return port
	}
	hash := 0
	for _, c := range []byte(name) {
		hash = (hash*31 + int(c)) % furtherPorts
	}
	return p.above(2 + hash)
}

// openFurther opens the port of one of the further broker groups, unless another one of them has a claim to that port.
func (p *ports) openFurther(to *destination, further []string) (int, error) {
	port := p.of(to.name)
	for _, other := range further {
		if other != to.name && port != 0 && p.of(other) == port {
			return 0, fmt.Errorf("broker group %s would have port %d too", other, port)
		}
	}
	return p.open(port, to)
}

// open serves a port until the gateway stops. It returns the port's number.
func (p *ports) open(port int, to *destination) (int, error) {
	listeners, err := p.listen(port, to)
	if err != nil {
		return 0, err
	}
	port = int(addrPort(listeners[0].Addr()).Port())
	p.g.wg.Go(func() { p.keep(port, to, listeners) })
	return port, nil
}

// keep closes the listeners of a port during each outage of its broker group, and when the gateway stops.
func (p *ports) keep(port int, to *destination, listeners []net.Listener) {
	c := p.g.cluster
	for listeners != nil {
		down := c.awaitOutage(to, true)
		for _, l := range listeners {
			_ = l.Close()
		}
		if !down {
			return
		}
		c.setPort(to, true, nil)
		listeners = p.reopen(port, to)
	}
}

// reopen listens on a port again when its broker group has returned. It returns nil if the gateway stops first.
func (p *ports) reopen(port int, to *destination) []net.Listener {
	c := p.g.cluster
	for c.awaitOutage(to, false) {
		to.closed.Store(false) // before the first client connects
		listeners, err := p.listen(port, to)
		c.setPort(to, false, err)
		if err == nil {
			return listeners
		}
		sleep(p.g.serving, maxRedial)
	}
	return nil
}

// listen accepts connections on a port, and on its VIP channel if that is free.
func (p *ports) listen(port int, to *destination) ([]net.Listener, error) {
	g := p.g
	first, err := g.cfg.Listen("tcp", p.address(port))
	if err != nil {
		return nil, err
	}
	listeners := []net.Listener{first}
	if port > vipDistance {
		vip, err := g.cfg.Listen("tcp", p.address(port-vipDistance))
		if err != nil {
			g.logger.Info("port is not free", "for", "Java clients up to 4.5.0", "error", err)
		} else {
			listeners = append(listeners, vip)
		}
	}
	for _, l := range listeners {
		g.wg.Go(func() { g.accept(l, to) })
	}
	return listeners, nil
}
