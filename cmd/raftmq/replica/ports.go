package replica

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"raftmq/cmd/raftmq/config"
	"raftmq/commitlog/store"
	"raftmq/fsm/metadata"
	"raftmq/membership"
	"raftmq/membership/peers"
	"raftmq/transport"
	"raftmq/transport/auth"
	"raftmq/transport/auth/guard"
	"raftmq/transport/grpc"
	"raftmq/transport/published"

	"github.com/hashicorp/go-hclog"
)

// vipDistance is how far below a broker's port Java clients up to 4.5.0 look for its VIP channel by default (RocketMQ
// MixAll.brokerVIPChannel).
const vipDistance = 2

// serveHold is how long a node that has just started lets clients wait while it catches up. It is less than the 3 s
// that Java clients allow for a route query.
const serveHold = 2500 * time.Millisecond

// ports owns the listeners and servers for clients: the client port, the standby port, their external counterparts,
// and the VIP channel of each.
type ports struct {
	cfg       *config.Node
	logger    hclog.Logger
	tables    *metadata.Tables
	members   *membership.Membership
	peers     *peers.Peers
	addresses *published.Checker

	// named are the listeners whose addresses the settings name, by setting. The node does not start without them.
	named         map[string]net.Listener
	server        *transport.Server
	standbyServer *transport.Server
	gate          partitionGate

	standbyInUse atomic.Bool  // routes may have standby names
	standbyPort  atomic.Int32 // 0 while it is not served

	advertising sync.Mutex // one change of the external address at a time

	mu                          sync.Mutex
	standbyAddr, standbyProblem string // guarded by mu: the address that is announced, or why none is
}

// listen binds the ports whose addresses the settings name.
func listen(cfg *config.Node, logger hclog.Logger) (*ports, error) {
	p := &ports{cfg: cfg, logger: logger, named: map[string]net.Listener{}, gate: partitionGate{logger: logger}}
	for _, port := range []struct{ setting, address string }{
		{"client-address", cfg.ClientAddress},
		{"vip-channel-address", cfg.VipChannelAddress},
		{"standby-address", cfg.StandbyAddress},
		{"external-address", cfg.ExternalAddress},
		{"external-standby-address", cfg.ExternalStandbyAddress},
	} {
		if port.address == config.Auto || port.address == config.Off {
			continue
		}
		l, err := net.Listen("tcp", port.address)
		if err != nil {
			return nil, errors.Join(fmt.Errorf("--%s %s: %w", port.setting, port.address, err), p.closeListeners())
		}
		p.named[port.setting] = l
	}
	return p, nil
}

// closeListeners closes the listeners that no server has closed.
func (p *ports) closeListeners() error {
	for _, l := range p.named {
		_ = l.Close()
	}
	return nil
}

// newServers makes the two servers, which share the limits of connections and of memory.
func (p *ports) newServers(
	maxConns int, store *store.Store, guards func(*transport.Conn) transport.Guard, calls *grpc.Server,
) {
	memory := p.cfg.Memory()
	cfg := transport.Config{
		Memory:     transport.NewMemory(memory.Requests),
		MaxBacklog: int(memory.Backlog),
		Logger:     p.logger,
		OnFault:    store.Fault,
		MaxConns:   maxConns,
		OpenConns:  new(atomic.Int64),
		TLS:        p.cfg.Keys.ClientPort(),
		Proxies:    p.cfg.Proxies(),
		Guard:      guards,
		IsChange:   guard.IsChange,
		HTTP2:      calls.Serve,
	}
	p.server = transport.NewServer(cfg)
	cfg.Logger, cfg.HTTP2 = p.logger.Named("standby"), nil
	p.standbyServer = transport.NewServer(cfg)
	p.server.OnClose(auth.Closed)
	p.standbyServer.OnClose(auth.Closed)
}

func (p *ports) shutdown(ctx context.Context) error {
	return errors.Join(p.server.Shutdown(ctx), p.standbyServer.Shutdown(ctx), p.closeListeners())
}

// serve answers clients once the replica has caught up. Until then connections wait in the listeners' queues, because a
// stock client takes any answer of a name server as final, even an error, and fails to start. Without a majority the
// replica cannot catch up, so after serveHold it serves anyway and says so in its answers.
func (p *ports) serve(ctx context.Context) {
	deadline := time.Now().Add(serveHold)
	if !await(ctx, 10*time.Millisecond, func() bool { return p.peers.CaughtUp() || time.Now().After(deadline) }) {
		return
	}
	for setting, l := range p.named {
		switch external := p.externalServer(setting); {
		case external != nil:
			external.ServeExternal(l)
		case setting == "standby-address":
			p.serveStandby(l)
		default:
			p.server.Serve(l)
		}
	}
	// The default VIP channel is opened only if it is free, which is known once the other nodes' ports are.
	if !await(ctx, 100*time.Millisecond, p.peers.CaughtUp) {
		return
	}
	p.listenBelowExternal()
	host, port := config.SplitPort(p.cfg.ClientAddress)
	if p.cfg.VipChannelAddress != config.Auto || port <= vipDistance {
		return
	}
	l, err := p.listenUnowned(host, port-vipDistance)
	if err != nil {
		p.logger.Info("port is not free", "for", "Java clients up to 4.5.0", "error", err,
			"setting", "--vip-channel-address")
		return
	}
	p.server.Serve(l)
}

// listenUnowned listens on a port unless it belongs to another node on this machine, running or not.
func (p *ports) listenUnowned(host string, port int) (net.Listener, error) {
	var nodes []membership.Member
	for _, n := range p.tables.Nodes() {
		tags := membership.Tags{NodeID: n.ID, ClientAddr: n.ClientAddr, RaftAddr: n.RaftAddr, HTTPAddr: n.HTTPAddr}
		nodes = append(nodes, membership.Member{Tags: tags})
	}
	if owner := portOwner(p.members.Self(), port, append(nodes, p.members.Members()...)); owner != "" {
		return nil, fmt.Errorf("port %d is left to node %s", port, owner)
	}
	return net.Listen("tcp", net.JoinHostPort(host, strconv.Itoa(port)))
}

// usualPorts is how many ports from its client port on a node has by default.
const usualPorts = 4

// portOwner returns the other node that has a port on self's machine, or "". A node that is down keeps its ports, and
// its usual ones where they are not known.
func portOwner(self membership.Member, port int, nodes []membership.Member) string {
	clientHost, _ := config.SplitPort(self.ClientAddr)
	gossipHost, _ := config.SplitPort(self.GossipAddr)
	for _, m := range nodes {
		host, first := config.SplitPort(m.ClientAddr)
		gossip, _ := config.SplitPort(m.GossipAddr)
		if m.NodeID == self.NodeID || host != clientHost && (gossip == "" || gossip != gossipHost) {
			continue
		}
		if port >= first && port < first+usualPorts {
			return m.NodeID
		}
		for _, addr := range []string{m.RaftAddr, m.GossipAddr, m.HTTPAddr, m.StandbyAddr, m.ExternalAddr} {
			if _, p := config.SplitPort(addr); p == port {
				return m.NodeID
			}
		}
	}
	return ""
}
