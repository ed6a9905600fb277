package node

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"raftmq/cmd/raftmq/setting"
	"raftmq/fsm/command"
	"raftmq/membership"
	"raftmq/membership/route"
	"raftmq/transport/remoting"
)

// standbyLastAnswers is how long a former leader may take to answer what the standby port sent it, before the next
// leader gets all of it again.
const standbyLastAnswers = 250 * time.Millisecond

// standbyCheck is how often a node checks whether its standby port is needed.
const standbyCheck = 200 * time.Millisecond

// standbyDistance is how far above the client port the standby port is. On loopback, where several nodes share one
// address and no firewall asks for a certain port, it is any free one: a node that is started later may want that one.
const standbyDistance = 6

// standbyState is the state of a node's standby port.
type standbyState struct {
	inUse atomic.Bool  // routes may have standby names
	port  atomic.Int32 // that is listened on, 0 for none

	mu               sync.Mutex
	address, problem string // guarded by mu: what is announced, or why nothing is
}

// standbyChoice is what the settings say about standby names. An address for the standby port turns them on.
func (c *Config) standbyChoice() route.StandbyChoice {
	switch {
	case c.StandbyAddress == StandbyOff || c.StandbyAddress == "":
		return route.StandbyNever
	case c.StandbyNames == "false":
		return route.StandbyOff
	case c.StandbyNames == "true" || c.standbyGiven():
		return route.StandbyOn
	}
	return route.StandbyKept
}

// standbyGiven reports whether the operator has named an address of the standby port.
func (c *Config) standbyGiven() bool {
	return c.StandbyAddress != StandbyAuto || c.StandbyAdvertise != ""
}

// StandbyConflict refuses a setting that needs the standby port, if it is set and that port is turned off.
func (c *Config) StandbyConflict(set bool) *setting.Conflict {
	if set && c.StandbyAddress == StandbyOff {
		return &setting.Conflict{With: "standby-address", Reason: "standby names need a standby port"}
	}
	return nil
}

// standbyUnknown returns an error if clients reach this node through a port mapping, of which the standby port may not
// be a part.
func (c *Config) standbyUnknown() error {
	_, listened := splitPort(c.ClientAddress)
	_, advertised := splitPort(c.ClientAdvertise)
	if c.standbyGiven() || listened == advertised {
		return nil
	}
	return fmt.Errorf("clients reach port %d as %s, and it is not known how they reach the standby port: map port %d "+
		"too and set --standby-advertise", listened, c.ClientAdvertise, listened+standbyDistance)
}

// runStandby opens the standby port when routes need it, and announces it. The port stays open when they no longer do:
// clients use their last route for a while.
func (n *node) runStandby() {
	choice := n.cfg.standbyChoice()
	if choice == route.StandbyNever || !n.await(100*time.Millisecond, n.caughtUp) {
		return
	}
	var failed error
	opened := false
	n.await(standbyCheck, func() bool {
		inUse := choice.InUse(n.tables)
		n.standby.inUse.Store(inUse)
		// Below this level the length of a producer's list of queues must not depend on the node's version.
		unknown := n.cfg.standbyUnknown()
		if n.tables.Level() < command.LevelStandbyChoice {
			unknown = nil
		}
		switch given := n.cfg.StandbyAddress != StandbyAuto; {
		case opened:
		case given && n.standby.port.Load() != 0:
			opened = true
			n.listenBelowStandby(int(n.standby.port.Load()))
		case !given && inUse && unknown == nil && n.hasPeers():
			opened, failed = true, n.openStandby()
		}
		n.announceStandby(inUse, cmp.Or(unknown, failed))
		return false
	})
}

// openStandby opens the standby port at the address that StandbyAuto stands for.
func (n *node) openStandby() error {
	host, port := splitPort(n.cfg.ClientAddress)
	if isLoopback(host) && n.cfg.StandbyAdvertise == "" {
		return n.openAnyStandby(host)
	}
	l, err := n.listenUnowned(host, port+standbyDistance)
	if err != nil {
		return fmt.Errorf("%w: name another port with --standby-address", err)
	}
	n.serveStandby(l)
	n.listenBelowStandby(port + standbyDistance)
	return nil
}

// openAnyStandby opens a free port whose VIP channel is free too.
func (n *node) openAnyStandby(host string) error {
	for range 100 {
		l, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
		if err != nil {
			return err
		}
		if n.listenBelowStandby(portOf(l)) {
			n.serveStandby(l)
			return nil
		}
		_ = l.Close()
	}
	return errors.New("no two ports are free: name one with --standby-address")
}

// listenBelowStandby opens the VIP channel of the standby port, unless those are turned off. It returns false if the
// port is not free.
func (n *node) listenBelowStandby(port int) bool {
	if n.cfg.VipChannelAddress == VipOff || n.cfg.VipChannelAddress == "" {
		return true
	}
	address := n.cfg.StandbyAddress
	if address == StandbyAuto {
		address = n.cfg.ClientAddress
	}
	host, _ := splitPort(address)
	l, err := n.listenUnowned(host, port-vipDistance)
	if err != nil {
		n.logger.Info("port is not free", "for", "the VIP channel of the standby port", "error", err)
		return false
	}
	n.standbyServer.Serve(l)
	return true
}

func (n *node) serveStandby(l net.Listener) {
	n.standbyServer.Serve(l)
	n.standby.port.Store(int32(portOf(l)))
}

func portOf(l net.Listener) int {
	_, port := splitPort(l.Addr().String())
	return port
}

// announceStandby tells the other nodes the standby port's address, or that it has none that is known to work.
func (n *node) announceStandby(inUse bool, failed error) {
	s := &n.standby
	var address, problem string
	if port := s.port.Load(); port != 0 && failed == nil {
		host, _, _ := net.SplitHostPort(n.cfg.ClientAdvertise)
		address = cmp.Or(n.cfg.StandbyAdvertise, net.JoinHostPort(host, strconv.Itoa(int(port))))
	} else if failed != nil && inUse {
		problem = failed.Error()
	}
	s.mu.Lock()
	moved, news := address != s.address, problem != s.problem
	s.address, s.problem = address, problem
	s.mu.Unlock()
	if news && problem != "" {
		n.logger.Warn("routes name no standby port of this node", "reason", problem)
	}
	if !moved {
		return
	}
	if err := n.members.UpdateTags(func(t *membership.Tags) { t.StandbyAddr = address }); err != nil {
		n.logger.Warn("the standby port is not announced", "error", err)
	}
}

// hasStandby reports whether a topic's route has a standby name.
func (n *node) hasStandby(topic string) bool {
	r, err := n.routes.Topic(topic)
	return err == nil && len(r.Standby) > 0
}

func (n *node) standbyStatus() *remoting.StandbyStatus {
	choice := n.cfg.standbyChoice()
	status := &remoting.StandbyStatus{
		ByDefault: choice.ByDefault(n.tables),
		InUse:     choice.InUse(n.tables),
		Unreached: n.broker.StandbyUnreached(),
	}
	n.standby.mu.Lock()
	defer n.standby.mu.Unlock()
	status.Address, status.Problem = n.standby.address, n.standby.problem
	return status
}
