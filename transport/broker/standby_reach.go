package broker

import (
	"context"
	"encoding/json"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"raftmq/fsm/command"
	"raftmq/transport"
	"raftmq/transport/answer"
	"raftmq/transport/leader"
	"raftmq/transport/remoting"
)

const (
	// reachReport is every how many seconds a node tells the leader who is connected to its standby port.
	reachReport = 5
	// reachTime is by when a producer has connected to a standby port, and the leader knows that: clients ask for
	// routes every 30 s, and send a heartbeat to each broker of them a second later.
	reachTime = 40 * time.Second
	// reachMemory is how long a host is remembered after its last send or connection.
	reachMemory = 2 * time.Minute
	// reachSample is how often one of a host's sends is looked at.
	reachSample = 200 * time.Millisecond
	// maxReachHosts bounds the hosts that are watched, maxUnreached those that the status names.
	maxReachHosts = 16384
	maxUnreached  = 8
)

// standbyReach lets the leader find the hosts whose producers send to it and never reach a standby port, as behind a
// firewall. They fail over late, and sends to the standby name's queues fail.
type standbyReach struct {
	b      *Broker
	server atomic.Pointer[transport.Server] // of the standby port

	mu    sync.RWMutex
	hosts map[netip.Addr]*senderHost // guarded by mu, with their fields
}

type senderHost struct {
	looked      time.Time // at one of its sends
	first, last time.Time // of its sends to topics with a standby name, zero for none
	reached     time.Time // when it was last connected to a standby port, zero for never
}

func (s *standbyReach) init(b *Broker) { s.b, s.hosts = b, map[netip.Addr]*senderHost{} }

// watch notes who sends at the client port. Behind a proxy or at an external port, the address of a send
// says nothing about its sender.
func (s *standbyReach) watch(next transport.Handler) transport.Handler {
	return func(r transport.Responder, cmd *remoting.Command) {
		if s.b.cfg.StandbyInUse() && cmd.Version > remoting.VersionMaxVIPChannel && !leader.Forwarded(cmd) &&
			!r.External && s.b.cfg.LeaderAddress() == "" {
			s.sent(r.Conn, cmd)
		}
		next(r, cmd)
	}
}

func (s *standbyReach) sent(c *transport.Conn, cmd *remoting.Command) {
	host, now := c.RemoteAddr().Addr(), s.b.svc.Now()
	s.mu.RLock()
	h := s.hosts[host]
	skip := h != nil && now.Sub(h.looked) < reachSample || h == nil && len(s.hosts) >= maxReachHosts
	s.mu.RUnlock()
	if skip {
		return
	}
	// RaftMQ's own tools get no standby name. Unlike stock producers they send no heartbeats.
	var header remoting.SendHeader
	counts := header.Decode(cmd) == nil && s.b.leader.Leads() && s.b.cfg.Clients.Produces(c.ID()) &&
		s.b.cfg.HasStandby(string(header.Topic))
	s.change(host, func(h *senderHost) {
		h.looked = now
		if !counts {
			return
		}
		if now.Sub(h.last) > reachTime {
			h.first = now
		}
		h.last = now
	})
}

func (s *standbyReach) change(host netip.Addr, f func(*senderHost)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.hosts[host] == nil {
		if len(s.hosts) >= maxReachHosts {
			return
		}
		s.hosts[host] = &senderHost{}
	}
	f(s.hosts[host])
}

// report tells the leader who is connected to this node's standby port, and forgets hosts that are gone.
func (s *standbyReach) report() {
	now := s.b.svc.Now()
	s.mu.Lock()
	maps.DeleteFunc(s.hosts, func(_ netip.Addr, h *senderHost) bool {
		return now.Sub(h.looked) > reachMemory && now.Sub(h.reached) > reachMemory
	})
	s.mu.Unlock()
	server := s.server.Load()
	if server == nil || s.b.cfg.Tables.Level() < command.LevelStandbyChoice {
		return
	}
	hosts := server.Hosts()
	body, err := json.Marshal(hosts)
	if len(hosts) == 0 || err != nil {
		return
	}
	s.b.leader.Go(func() {
		ctx, cancel := context.WithTimeout(s.b.ctx, leader.Patience)
		defer cancel()
		// A report that fails is replaced by the next one.
		_, _ = s.b.leader.Do(ctx, leader.Patience, &remoting.Command{Code: remoting.RequestStandbyHosts, Body: body},
			func(context.Context) bool {
				s.reached(hosts)
				return true
			})
	})
}

// handleHosts serves RequestStandbyHosts.
func (s *standbyReach) handleHosts(r transport.Responder, cmd *remoting.Command) {
	var hosts []netip.Addr
	if err := json.Unmarshal(cmd.Body, &hosts); err != nil {
		answer.BadRequest(r, err)
		return
	}
	s.reached(hosts)
	answer.Success(r)
}

func (s *standbyReach) reached(hosts []netip.Addr) {
	now := s.b.svc.Now()
	for _, host := range hosts {
		s.change(host, func(h *senderHost) { h.reached = now })
	}
}

// StandbyUnreached lists the first few hosts whose producers have sent to this node, the leader, for long enough to
// know the standby name, and have not connected to a standby port.
func (b *Broker) StandbyUnreached() []string {
	if !b.leader.Leads() || b.cfg.Tables.Level() < command.LevelStandbyChoice {
		return nil
	}
	s, now := &b.reach, b.svc.Now()
	s.mu.RLock()
	defer s.mu.RUnlock()
	var found []string
	for host, h := range s.hosts {
		if h.reached.IsZero() && h.last.Sub(h.first) >= reachTime && now.Sub(h.last) < reachTime {
			found = append(found, host.String())
		}
	}
	slices.Sort(found)
	return found[:min(len(found), maxUnreached)]
}
