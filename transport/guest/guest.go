// Package guest registers a node with the name servers of a running RocketMQ, as a replica of one more broker. RaftMQ
// is then the guest, and that RocketMQ is the host. The package also knows the host's shares of this cluster's topics.
//
// It talks only to name servers, and changes only the entries of its own names there (Guest-Only). Package adminclient
// moves topics. DESIGN.md describes both.
package guest

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/membership/route"
	"raftmq/transport/client"

	"github.com/hashicorp/go-hclog"
)

// Role is what a node may say about itself.
type Role struct {
	// BrokerID is 0 only for a leader that is certain to lead (Each-Registers-Itself).
	BrokerID  int64
	Term      uint64
	HasLeader bool
}

// Config describes a Guest. All fields but Options are required.
type Config struct {
	NameServers []string
	// Options are for the connections to the name servers. They never have the cluster's own keys.
	Options                 client.Options
	ClusterName, BrokerName string
	// Address is this node's client address.
	Address string
	Tables  *metadata.Tables
	// Role returns false while the node is catching up, or does not know whether it still leads.
	Role func() (Role, bool)
	// NeverVotes reports whether the node only keeps a copy. Such a node serves no clients, and does not register.
	NeverVotes func() bool
	// Members returns the client addresses of the nodes that gossip knows.
	Members func() []string
	// Standby returns the standby name, and whether routes name this node for it.
	Standby func() (route.Broker, bool)
	// HasStandby reports whether this cluster's own route of a topic has the standby name.
	HasStandby func(topic string) bool
	Logger     hclog.Logger
}

// Guest keeps a node registered. Its methods may be called from any goroutine. A nil Guest stands for a node that
// registers nowhere.
type Guest struct {
	cfg     Config
	started time.Time
	links   []*link
	version atomic.Uint64 // of the tables, when the links were last woken
	names   nameWatch
	rivalry rivalry
	direct  directClients
}

// New returns nil without name servers. Run must follow.
func New(cfg Config) *Guest {
	if len(cfg.NameServers) == 0 {
		return nil
	}
	g := &Guest{cfg: cfg, started: time.Now()}
	for _, address := range slices.Compact(slices.Sorted(slices.Values(cfg.NameServers))) {
		g.links = append(g.links, newLink(g, address))
	}
	return g
}

// Run keeps the registrations until ctx ends. It ends them by closing their connections, because RocketMQ 4.9.4 takes
// a former leader's UNREGISTER_BROKER as the removal of the new leader.
func (g *Guest) Run(ctx context.Context) {
	if g == nil {
		return
	}
	ctx = client.With(ctx, g.cfg.Options)
	var wg sync.WaitGroup
	for _, l := range g.links {
		wg.Go(func() { l.run(ctx) })
	}
	wg.Wait()
}

// RoleChanged has the node registered again soon. It does not wait.
func (g *Guest) RoleChanged() {
	if g == nil {
		return
	}
	for _, l := range g.links {
		select {
		case l.wake <- struct{}{}:
		default:
		}
	}
}

// TablesChanged is RoleChanged if a topic may have changed.
func (g *Guest) TablesChanged() {
	if g == nil {
		return
	}
	version := g.cfg.Tables.ListingVersion()
	if g.version.Swap(version) != version {
		g.RoleChanged()
	}
}

// WithHostShares adds the host's shares to this cluster's shares of a topic, in the order of the brokers' names. It
// returns no shares while a node that has just started does not know them.
func (g *Guest) WithHostShares(topic string, own []command.Share) []command.Share {
	if g == nil {
		return own
	}
	r, known := g.hostRoute(topic)
	if !known && time.Since(g.started) < refreshEvery {
		return nil
	}
	if !g.isCommon(topic, r) {
		return own
	}
	all := slices.Concat(own, r.shares)
	for i := range own {
		if all[i].BrokerGroup == g.cfg.BrokerName {
			all[i].BrokerGroup = g.RegisteredName()
		}
	}
	slices.SortFunc(all, func(a, b command.Share) int { return cmp.Compare(a.BrokerGroup, b.BrokerGroup) })
	return all
}

// AlsoOn names the host's brokers from which consumers of one of this cluster's topics must read too.
func (g *Guest) AlsoOn(topic string) []string {
	if g == nil {
		return nil
	}
	r, _ := g.hostRoute(topic)
	if !g.isCommon(topic, r) {
		return nil
	}
	return r.brokersWith(metadata.PermRead)
}

// isCommon reports whether a topic here and the host's topic of that name are one topic.
func (g *Guest) isCommon(topic string, r hostRoute) bool {
	return r.hasGuest || g.cfg.Tables.IsMoved(topic)
}

// hostRoute combines what the name servers have lately said about a topic. A name server that has just started may
// lack some brokers.
func (g *Guest) hostRoute(topic string) (all hostRoute, known bool) {
	var routes []hostRoute
	for _, l := range g.links {
		if r := l.routes.get(topic); time.Since(r.asked) < routeLifetime {
			routes = append(routes, r)
		}
	}
	slices.SortFunc(routes, func(a, b hostRoute) int { return b.asked.Compare(a.asked) })
	for _, r := range routes {
		all.hasGuest = all.hasGuest || r.hasGuest
		for _, s := range r.shares {
			if !slices.Contains(all.brokers, s.BrokerGroup) {
				all.brokers = append(all.brokers, s.BrokerGroup)
				all.shares = append(all.shares, s)
			}
		}
	}
	return all, len(routes) > 0
}
