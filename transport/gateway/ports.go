package gateway

import (
	"fmt"
	"net"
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
)

// ports opens the gateway's listeners.
type ports struct {
	g    *Gateway
	host string
	// base is the port of Config.Address, and nameServer the port that was opened for it.
	base, nameServer int
}

func (p *ports) address(port int) string { return net.JoinHostPort(p.host, strconv.Itoa(port)) }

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

// open listens on a port, and on its VIP channel if that is free. It returns the port's number.
func (p *ports) open(port int, to *destination) (int, error) {
	g := p.g
	l, err := g.cfg.Listen("tcp", p.address(port))
	if err != nil {
		return 0, err
	}
	g.wg.Go(func() { g.accept(l, to) })
	if port > vipDistance {
		vip, err := g.cfg.Listen("tcp", p.address(port-vipDistance))
		if err != nil {
			g.logger.Info("port is not free", "for", "Java clients up to 4.5.0", "error", err)
		} else {
			g.wg.Go(func() { g.accept(vip, to) })
		}
	}
	return int(addrPort(l.Addr()).Port()), nil
}
