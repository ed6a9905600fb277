package node

import (
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"time"

	"raftmq/fsm/command"
	"raftmq/membership"
)

// Values of Config.VipChannelAddress and StandbyAddress that are no address.
const (
	VipAuto     = "auto"
	VipOff      = "off"
	StandbyAuto = "auto"
	StandbyOff  = "off"
)

// vipDistance is how far below a broker's port Java clients up to 4.5.0 look for its VIP channel by default (RocketMQ
// MixAll.brokerVIPChannel).
const vipDistance = 2

// clientPort is a port at which this node serves clients.
type clientPort struct {
	role    string // for log lines
	flag    string // that names the address
	address string
	// ifFree: the node does without the port if it is in use, or another node's.
	ifFree bool
	// standby: it takes writes for whichever node leads (transport/broker, RegisterStandby).
	standby bool
}

// clientPorts lists the client port and those beside it.
func (c *Config) clientPorts() []clientPort {
	ports := []clientPort{{role: "clients", flag: "client-address", address: c.ClientAddress}}
	vip := clientPort{role: "Java clients up to 4.5.0", flag: "vip-channel-address", address: c.VipChannelAddress}
	if vip.place(c.ClientAddress, -vipDistance) {
		ports = append(ports, vip)
	}
	if a := c.StandbyAddress; a != StandbyAuto && a != StandbyOff && a != "" { // runStandby opens that of StandbyAuto
		ports = append(ports, clientPort{flag: "standby-address", address: a, standby: true})
	}
	return ports
}

func isLoopback(host string) bool {
	ip, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && ip.IsLoopback()
}

// place turns "auto" into the port at a distance from the client port; false if there is to be none.
func (p *clientPort) place(clientAddress string, distance int) bool {
	switch p.address {
	case VipOff, "":
		return false
	case VipAuto:
		host, port := splitPort(clientAddress)
		if port += distance; port <= 0 || port > 65535 {
			return false
		}
		p.address, p.ifFree = net.JoinHostPort(host, strconv.Itoa(port)), true
	}
	return true
}

// openPort is a client port that is open.
type openPort struct {
	clientPort
	listener net.Listener
}

type openPorts []openPort

func (o openPorts) close() {
	for _, p := range o {
		_ = p.listener.Close()
	}
}

// listenClients opens the ports that the node does not do without.
func listenClients(cfg *Config) (open openPorts, err error) {
	for _, p := range cfg.clientPorts() {
		if p.ifFree {
			continue
		}
		l, err := net.Listen("tcp", p.address)
		if err != nil {
			open.close()
			return nil, fmt.Errorf("--%s %s: %w", p.flag, p.address, err)
		}
		open = append(open, openPort{p, l})
	}
	return open, nil
}

// listenIfFree opens the other client ports, once this node knows the cluster's other nodes and their ports.
func (n *node) listenIfFree() {
	if !n.await(100*time.Millisecond, n.caughtUp) {
		return
	}
	for _, p := range n.cfg.clientPorts() {
		if !p.ifFree {
			continue
		}
		l, err := n.listenUnowned(splitPort(p.address))
		if err != nil {
			n.logger.Info("port is not free", "for", p.role, "error", err, "setting", "--"+p.flag)
			continue
		}
		n.servePort(openPort{p, l})
	}
}

// listenUnowned listens on a port unless it belongs to another node on this machine.
func (n *node) listenUnowned(host string, port int) (net.Listener, error) {
	if owner := n.ownerOf(port); owner != "" {
		return nil, fmt.Errorf("port %d is left to node %s", port, owner)
	}
	return net.Listen("tcp", net.JoinHostPort(host, strconv.Itoa(port)))
}

// await looks every interval whether the condition holds; false if the node stops first.
func (n *node) await(interval time.Duration, condition func() bool) bool {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for !condition() {
		select {
		case <-n.ctx.Done():
			return false
		case <-tick.C:
		}
	}
	return true
}

// servePort answers clients at an open port.
func (n *node) servePort(p openPort) {
	if p.standby {
		n.serveStandby(p.listener)
		return
	}
	n.server.Serve(p.listener)
}

// ownerOf returns the other node of the cluster, running or not, that has a port on this machine; "" for none.
func (n *node) ownerOf(port int) string {
	var others []membership.Member
	for _, node := range n.tables.Nodes() {
		others = append(others, memberOf(node.NodePut))
	}
	self := memberOf(command.NodePut{ID: n.cfg.NodeID, ClientAddr: n.cfg.ClientAdvertise})
	self.GossipAddr = n.cfg.GossipAdvertise
	return portOwner(self, port, append(others, n.members.Members()...))
}

func memberOf(n command.NodePut) membership.Member {
	return membership.Member{Tags: membership.Tags{
		NodeID:     n.ID,
		ClientAddr: n.ClientAddr,
		RaftAddr:   n.RaftAddr,
		HTTPAddr:   n.HTTPAddr,
	}}
}

// usualPorts is how many ports from its client port on a node has by default.
const usualPorts = 4

// portOwner returns which of the nodes, self not counted, has the port on self's machine. A node that is down for a
// moment has its ports, and its usual ones where they are not known.
func portOwner(self membership.Member, port int, nodes []membership.Member) string {
	clientHost, _ := splitPort(self.ClientAddr)
	gossipHost, _ := splitPort(self.GossipAddr)
	for _, m := range nodes {
		host, first := splitPort(m.ClientAddr)
		gossip, _ := splitPort(m.GossipAddr)
		if m.NodeID == self.NodeID || host != clientHost && (gossip == "" || gossip != gossipHost) {
			continue
		}
		if port >= first && port < first+usualPorts {
			return m.NodeID
		}
		for _, addr := range []string{m.RaftAddr, m.GossipAddr, m.HTTPAddr, m.StandbyAddr} {
			if _, p := splitPort(addr); p == port {
				return m.NodeID
			}
		}
	}
	return ""
}

// splitPort returns the parts of host:port, an IP address in its usual form; port 0 if there is none.
func splitPort(address string) (host string, port int) {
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
