// Package published decides which of a node's configured addresses its routes may name. A drill or a clone that runs
// with the settings of production would otherwise send its clients there (Copy-Harms-Nothing).
//
// An address is withheld if another cluster has answered there at the node's start. In a restored copy, an address of
// the original is withheld too, because clients may reach what the node does not. A withheld address is tried again and
// again, and is published as soon as it leads to this broker group. Any other address is published even if it is
// silent, since nodes often cannot reach their own external addresses.
package published

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"sync"
	"time"

	"raftmq/transport/api"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

const (
	// probeTime is how long an address that drops packets delays a start.
	probeTime = time.Second
	// responseTime is the second chance of a server that has accepted the connection. It may be a busy production.
	responseTime = 5 * time.Second
	// maxTimeouts is how often a published address is tried while its checks time out.
	maxTimeouts = 30
)

// Address is the value of a setting that routes name.
type Address struct {
	Setting, Value string
	// Listen is the node's port to which the address should lead. It is "" for the address of whichever node leads.
	Listen string
}

// Config describes a Checker. All fields are required.
type Config struct {
	Addresses []Address
	// NodeID and Instance are as in this node's status.
	NodeID, Instance string
	// BrokerGroupID returns "" until the node belongs to a broker group.
	BrokerGroupID func() string
	// Original is metadata.Tables.OriginalAddresses.
	Original func() []string
	// Status is client.NodeStatus.
	Status func(ctx context.Context, address string) (*api.NodeStatus, error)
}

// finding is who has answered at an address. Unless own or stranger is set, nobody has.
type finding struct {
	timeouts int // in a row
	own      bool
	stranger string
}

// Checker knows where a node's addresses lead. Its methods may be called from any goroutine.
type Checker struct {
	cfg Config

	mu    sync.Mutex
	found map[Address]finding // guarded by mu
}

// Check tries all addresses. Call it before the node listens, or it would wait for the node itself.
func Check(ctx context.Context, cfg Config) *Checker {
	cfg.Addresses = slices.DeleteFunc(slices.Clone(cfg.Addresses), func(a Address) bool { return a.Value == "" })
	c := &Checker{cfg: cfg, found: map[Address]finding{}}
	c.probeAll(ctx, cfg.Addresses)
	return c
}

// Recheck tries the addresses that are withheld, and those whose last check has timed out.
func (c *Checker) Recheck(ctx context.Context) {
	isSettled := func(a Address) bool {
		timeouts := c.findingOf(a).timeouts
		return c.reason(a) == nil && (timeouts == 0 || timeouts >= maxTimeouts)
	}
	c.probeAll(ctx, slices.DeleteFunc(slices.Clone(c.cfg.Addresses), isSettled))
}

func (c *Checker) findingOf(a Address) finding {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.found[a]
}

func (c *Checker) probeAll(ctx context.Context, addresses []Address) {
	var wg sync.WaitGroup
	for _, a := range addresses {
		wg.Go(func() { c.note(a, c.probe(ctx, a)) })
	}
	wg.Wait()
}

// note ignores silence: an address stays the other cluster's while that cluster is down.
func (c *Checker) note(a Address, f finding) {
	c.mu.Lock()
	defer c.mu.Unlock()
	former := c.found[a]
	if former.own || former.stranger != "" && !f.own {
		return
	}
	if f.timeouts > 0 {
		f.timeouts += former.timeouts
	}
	c.found[a] = f
}

func (c *Checker) status(ctx context.Context, a Address, timeout time.Duration) (*api.NodeStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return c.cfg.Status(ctx, a.Value)
}

func (c *Checker) probe(ctx context.Context, a Address) finding {
	if a.isListener(ctx) {
		return finding{own: true}
	}
	s, err := c.status(ctx, a, probeTime)
	if errors.Is(err, client.ErrNoAnswer) {
		s, err = c.status(ctx, a, responseTime)
	}
	response, responded := errors.AsType[*client.ResponseError](err)
	switch {
	case errors.Is(err, client.ErrNoNode):
		return finding{stranger: "another broker"}
	case responded && response.Code == remoting.ResponseNoPermission:
		return finding{stranger: "a cluster with other keys"}
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, os.ErrDeadlineExceeded):
		return finding{timeouts: 1}
	case err != nil:
		return finding{}
	case s.Instance == c.cfg.Instance:
		return finding{own: true}
	case s.BrokerGroupID == "":
		return finding{}
	case s.BrokerGroupID == c.cfg.BrokerGroupID() && s.NodeID != c.cfg.NodeID:
		return finding{own: true}
	}
	return finding{stranger: fmt.Sprintf("another cluster (node %s of %s)", s.NodeID, s.BrokerGroupID)}
}

// isListener reports whether the address names the node's own port directly.
func (a Address) isListener(ctx context.Context) bool {
	host, port, _ := net.SplitHostPort(a.Value)
	listenHost, listenPort, err := net.SplitHostPort(a.Listen)
	if err != nil || port != listenPort {
		return false
	}
	if host == listenHost {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, probeTime)
	defer cancel()
	ips, _ := net.DefaultResolver.LookupIP(ctx, "ip", host) // A name without an address is no listener.
	if listenIP := net.ParseIP(listenHost); listenHost != "" && !listenIP.IsUnspecified() {
		return slices.ContainsFunc(ips, listenIP.Equal)
	}
	local, _ := net.InterfaceAddrs() // Without them, the address is tried.
	return slices.ContainsFunc(local, func(addr net.Addr) bool {
		network, ok := addr.(*net.IPNet)
		return ok && slices.ContainsFunc(ips, network.IP.Equal)
	})
}

// reason returns why an address is withheld, or nil.
func (c *Checker) reason(a Address) error {
	f := c.findingOf(a)
	if f.own {
		return nil
	}
	if f.stranger != "" {
		return fmt.Errorf("--%s %s leads to %s, so this node does not give that address to clients: correct or remove "+
			"the setting", a.Setting, a.Value, f.stranger)
	}
	original := c.cfg.Original()
	if slices.Contains(original, a.Value) || len(original) > 0 && a.Listen == "" {
		return fmt.Errorf("--%s %s may belong to the cluster whose backup was restored here, so this node does not "+
			"give that address to clients until it leads here: correct or remove the setting, or restore with "+
			"--replace if that cluster is gone", a.Setting, a.Value)
	}
	return nil
}

// Withheld returns why routes must not name the address of a setting, or nil.
func (c *Checker) Withheld(setting string) error {
	for _, a := range c.cfg.Addresses {
		if a.Setting == setting {
			return c.reason(a)
		}
	}
	return nil
}

// Filter returns the address of a setting, or "" while it is withheld.
func (c *Checker) Filter(setting, address string) string {
	if c.Withheld(setting) != nil {
		return ""
	}
	return address
}

// Accept ends the checks of a setting, because an operator has named its address for this very node.
func (c *Checker) Accept(setting string) {
	for _, a := range c.cfg.Addresses {
		if a.Setting == setting {
			c.note(a, finding{own: true})
		}
	}
}

// Warnings has a sentence for each address that is withheld.
func (c *Checker) Warnings() (list []string) {
	for _, a := range c.cfg.Addresses {
		if err := c.reason(a); err != nil {
			list = append(list, err.Error())
		}
	}
	return list
}
