package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"time"

	"raftmq/cmd/raftmq/config"
	"raftmq/fsm/command"
	"raftmq/membership"
	"raftmq/membership/route"
	"raftmq/transport/api"
)

// standbyCheck is how often a node checks whether its standby port is needed.
const standbyCheck = 200 * time.Millisecond

// standbyDistance is how far above the client port the standby port is. On loopback it is any free port instead:
// several nodes share that address, and one that is started later may want that port.
const standbyDistance = 6

// standbyUnknown returns an error if clients reach this node through a port mapping, of which the standby port may not
// be a part.
func (p *ports) standbyUnknown() error {
	c := p.cfg
	_, listened := config.SplitPort(c.ClientAddress)
	_, advertised := config.SplitPort(c.ClientAdvertise)
	if c.StandbyGiven() || listened == advertised {
		return nil
	}
	return fmt.Errorf("clients reach port %d as %s, and it is not known how they reach the standby port: map port %d "+
		"too and set --standby-advertise", listened, c.ClientAdvertise, listened+standbyDistance)
}

// runStandby opens the standby port when routes need it, and announces it. The port stays open when they no longer do:
// clients use their last route for a while.
func (p *ports) runStandby(ctx context.Context) {
	choice := p.cfg.StandbyChoice()
	serves := func() bool { return p.peers.CaughtUp() && !p.peers.NeverVotes() }
	if choice == route.StandbyNever || !await(ctx, 100*time.Millisecond, serves) {
		return
	}
	var external string
	var failed error
	opened := false
	await(ctx, standbyCheck, func() bool {
		if now := p.addresses.Filter(externalStandbySetting, p.cfg.ExternalStandbyAdvertise); now != external {
			external = now
			if err := p.members.UpdateTags(func(t *membership.Tags) { t.ExternalStandbyAddr = external }); err != nil {
				p.logger.Warn("the external standby port is not announced", "error", err)
			}
		}
		inUse := choice.InUse(p.tables)
		p.standbyInUse.Store(inUse)
		// Below this level the length of a producer's list of queues must not depend on the node's version.
		unknown := p.standbyUnknown()
		if p.tables.Level() < command.LevelStandbyChoice {
			unknown = nil
		}
		switch given := p.cfg.StandbyAddress != config.Auto; {
		case opened:
		case given && p.standbyPort.Load() != 0:
			opened = true
			p.listenBelowStandby(int(p.standbyPort.Load()))
		case !given && inUse && unknown == nil && !p.peers.Alone():
			opened, failed = true, p.openStandby()
		}
		p.announceStandby(inUse, cmp.Or(unknown, failed))
		return false
	})
}

// openStandby opens the standby port at the address that config.Auto stands for.
func (p *ports) openStandby() error {
	host, port := config.SplitPort(p.cfg.ClientAddress)
	if config.IsLoopback(host) && p.cfg.StandbyAdvertise == "" {
		return p.openAnyStandby(host)
	}
	l, err := p.listenUnowned(host, port+standbyDistance)
	if err != nil {
		return fmt.Errorf("%w: name another port with --standby-address", err)
	}
	p.serveStandby(l)
	p.listenBelowStandby(port + standbyDistance)
	return nil
}

// openAnyStandby opens a free port whose VIP channel is free too.
func (p *ports) openAnyStandby(host string) error {
	for range 100 {
		l, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
		if err != nil {
			return err
		}
		if p.listenBelowStandby(portOf(l)) {
			p.serveStandby(l)
			return nil
		}
		_ = l.Close()
	}
	return errors.New("no two ports are free: name one with --standby-address")
}

// listenBelowStandby opens the VIP channel of the standby port, unless those are turned off. It returns false if the
// port is not free.
func (p *ports) listenBelowStandby(port int) bool {
	if p.cfg.VipChannelAddress == config.Off {
		return true
	}
	address := p.cfg.StandbyAddress
	if address == config.Auto {
		address = p.cfg.ClientAddress
	}
	host, _ := config.SplitPort(address)
	l, err := p.listenUnowned(host, port-vipDistance)
	if err != nil {
		p.logger.Info("port is not free", "for", "the VIP channel of the standby port", "error", err)
		return false
	}
	p.standbyServer.Serve(l)
	return true
}

func (p *ports) serveStandby(l net.Listener) {
	p.standbyServer.Serve(l)
	p.standbyPort.Store(int32(portOf(l)))
}

func portOf(l net.Listener) int {
	_, port := config.SplitPort(l.Addr().String())
	return port
}

// announceStandby tells the other nodes the standby port's address, or that it has none that is known to work.
func (p *ports) announceStandby(inUse bool, failed error) {
	var address, problem string
	if port := p.standbyPort.Load(); port != 0 && failed == nil {
		host, _, _ := net.SplitHostPort(p.cfg.ClientAdvertise)
		address = cmp.Or(p.cfg.StandbyAdvertise, net.JoinHostPort(host, strconv.Itoa(int(port))))
		address = p.addresses.Filter(standbySetting, address)
	} else if failed != nil && inUse {
		problem = failed.Error()
	}
	p.mu.Lock()
	moved, news := address != p.standbyAddr, problem != p.standbyProblem
	p.standbyAddr, p.standbyProblem = address, problem
	p.mu.Unlock()
	if news && problem != "" {
		p.logger.Warn("routes name no standby port of this node", "reason", problem)
	}
	if !moved {
		return
	}
	if err := p.members.UpdateTags(func(t *membership.Tags) { t.StandbyAddr = address }); err != nil {
		p.logger.Warn("the standby port is not announced", "error", err)
	}
}

func (p *ports) standbyStatus() *api.StandbyStatus {
	choice := p.cfg.StandbyChoice()
	status := &api.StandbyStatus{ByDefault: choice.ByDefault(p.tables), InUse: choice.InUse(p.tables)}
	p.mu.Lock()
	defer p.mu.Unlock()
	status.Address, status.Problem = p.standbyAddr, p.standbyProblem
	return status
}
