package gateway

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"raftmq/transport/remoting"
)

// cluster is what the gateway knows about the nodes. It decides from their views where the requests of each port go.
type cluster struct {
	g *Gateway
	// names is the destination of the name server port. It follows the home group while that has a leader, and
	// otherwise another broker group (Groups-Fail-Alone).
	names, home *destination

	mu      sync.Mutex // guards what follows, and the fields of destinations and nodes that say so
	id      string
	nodes   map[string]*node        // by address
	further map[string]*destination // by name; a retired broker group keeps its port
	changed chan struct{}           // closed and replaced at each change
	// life ends the connections of all clients when another cluster takes the place of this one.
	life    context.Context
	endLife context.CancelFunc
}

// destination is where the requests of a port go.
type destination struct {
	memory memory
	// closed says that the port refuses connections, because the broker group is down.
	closed atomic.Bool

	// The remaining fields are guarded by cluster.mu.
	name    string
	port    int   // 0 if it could not be opened
	portErr error // why not
	retired bool
	// leader is the last leader that was known, or nil. named says that some node still names that leader, and
	// confirmed that the leader itself responds and takes writes.
	leader           *leadership
	named, confirmed bool
	// lostAt is when confirmed last became false.
	lostAt time.Time
}

func newDestination(name string) *destination { return &destination{name: name, memory: newMemory()} }

// leader identifies one node in one term.
type leader struct {
	clusterID, brokerGroup, address string
	generation, term                uint64
}

// leadership is a leader for as long as no other leader is known.
type leadership struct {
	leader
	ctx context.Context
	end context.CancelFunc
}

func newCluster(g *Gateway) *cluster {
	c := &cluster{
		g:       g,
		names:   newDestination(""),
		home:    newDestination(""),
		nodes:   map[string]*node{},
		further: map[string]*destination{},
		changed: make(chan struct{}),
	}
	c.life, c.endLife = context.WithCancel(g.ctx)
	return c
}

func (c *cluster) start() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, address := range c.g.cfg.NameServers {
		c.watchLocked(address)
	}
}

func (c *cluster) watchLocked(address string) {
	if c.nodes[address] == nil {
		c.nodes[address] = startNode(c.g, address)
	}
}

func (c *cluster) lifetime() context.Context {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.life
}

// leaderOf returns the leader to connect to, or nil, and a channel that is closed when that may have changed.
func (c *cluster) leaderOf(d *destination) (*leadership, <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !d.named {
		return nil, c.changed
	}
	return d.leader, c.changed
}

// confirmedNode returns the node that leads and responds, or nil, and a channel as leaderOf does.
func (c *cluster) confirmedNode(d *destination) (*node, <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !d.confirmed {
		return nil, c.changed
	}
	return c.nodes[d.leader.address], c.changed
}

// nodeAt returns the node with an address, or nil.
func (c *cluster) nodeAt(address string) *node {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.nodes[address]
}

// takesPipelines reports whether a leader is ready for links whose requests follow the hello at once.
func (c *cluster) takesPipelines(l *leadership) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.nodes[l.address]
	return n != nil && n.pipelinesIn != 0 && n.pipelinesIn == l.term
}

// isUnconfirmedLeader reports whether a node's address is named as a leader's, but its watch does not confirm that.
func (c *cluster) isUnconfirmedLeader(n *node) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.ContainsFunc(c.brokerGroupsLocked(), func(d *destination) bool {
		return d.named && !d.confirmed && d.leader.address == n.address
	})
}

// report takes a node's new view, or the reason why it has none. It returns why the node cannot be used, or nil.
func (c *cluster) report(n *node, view *remoting.GatewayView, err error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n.ctx.Err() != nil {
		return n.ctx.Err()
	}
	before, refused := n.view, n.refuses
	n.view = nil
	_, n.refuses = errors.AsType[refusedError](err)
	if isSilence(err) && n.silentSince.IsZero() {
		n.silentSince = time.Now()
	}
	if err == nil {
		err = c.checkClusterLocked(n, view)
	}
	isNew := func(cause error) bool { return errors.Is(err, cause) && !errors.Is(n.err, cause) }
	if err != nil && (n.err == nil || isNew(errOldNode) || isNew(errOtherCluster)) {
		c.g.logger.Warn("cannot use a node", "address", n.address, "reason", err)
	}
	n.err = err
	if err == nil {
		n.view, n.brokerGroup, n.silentSince = view, view.BrokerGroup, time.Time{}
		n.pipelinesIn = 0
		if view.Leads && view.Pipelining {
			n.pipelinesIn = view.Term
		}
		c.learnLocked(view.Home, view.Leads)
	} else if before == nil && n.refuses == refused {
		return err
	}
	c.chooseLeadersLocked()
	c.announceLocked()
	return err
}

func (c *cluster) announceLocked() {
	close(c.changed)
	c.changed = make(chan struct{})
}

var (
	errNoCluster    = errors.New("the node belongs to no cluster yet")
	errOtherCluster = errors.New("the node belongs to another cluster")
)

// checkClusterLocked refuses the view of another cluster's node, which may have got the address of a former member.
// Only a configured name server can change the cluster, and only while no node of the present cluster responds.
func (c *cluster) checkClusterLocked(n *node, view *remoting.GatewayView) error {
	switch {
	case view.ClusterID == "":
		return errNoCluster
	case view.ClusterID == c.id:
		return nil
	case !slices.Contains(c.g.cfg.NameServers, n.address) || len(c.viewsLocked()) > 0:
		return errOtherCluster
	}
	if c.id != "" {
		c.g.logger.Warn("the name servers lead to another cluster now, so all clients are disconnected",
			"cluster-id", view.ClusterID, "former-cluster-id", c.id)
		c.endLife()
		c.life, c.endLife = context.WithCancel(c.g.ctx)
	}
	c.id = view.ClusterID
	return nil
}

// viewsLocked returns the views of the nodes that respond, in the order of their addresses.
func (c *cluster) viewsLocked() (views []*remoting.GatewayView) {
	for _, address := range slices.Sorted(maps.Keys(c.nodes)) {
		if view := c.nodes[address].view; view != nil {
			views = append(views, view)
		}
	}
	return views
}

// learnLocked adds the nodes and broker groups that any view lists. With forget it drops the nodes that no view lists.
// Only a leader's view is recent enough for that.
func (c *cluster) learnLocked(home string, forget bool) {
	c.home.name = home
	listed, further := slices.Clone(c.g.cfg.NameServers), []string{}
	for _, view := range c.viewsLocked() {
		for name, addresses := range view.Nodes {
			listed = append(listed, addresses...)
			if name != home && !slices.Contains(further, name) {
				further = append(further, name)
			}
		}
	}
	for _, address := range listed {
		c.watchLocked(address)
	}
	for address, n := range c.nodes {
		if forget && !slices.Contains(listed, address) {
			n.stop()
			delete(c.nodes, address)
		}
	}
	for _, name := range further {
		c.openLocked(name, further)
	}
	for name, d := range c.further {
		d.retired = !slices.Contains(further, name)
	}
}

// openLocked gives a further broker group its port, unless it has a port already.
func (c *cluster) openLocked(name string, further []string) {
	d := cmp.Or(c.further[name], newDestination(name))
	c.further[name] = d
	if d.port != 0 {
		return
	}
	port, err := c.g.ports.openFurther(d, further)
	if err == nil {
		d.port, d.portErr = port, nil
		return
	}
	if d.portErr == nil {
		d.portErr = fmt.Errorf("broker group %s has no port at the gateway: %w; choose a port with "+
			"--broker-group-ports %s=PORT", name, err, name)
		c.g.logger.Error("cannot serve a broker group", "reason", d.portErr)
	}
}

// brokerGroupsLocked returns the home group and then the further broker groups.
func (c *cluster) brokerGroupsLocked() []*destination {
	all := []*destination{c.home}
	for _, name := range slices.Sorted(maps.Keys(c.further)) {
		all = append(all, c.further[name])
	}
	return all
}

func (c *cluster) chooseLeadersLocked() {
	all := c.brokerGroupsLocked()
	for _, d := range all {
		had := d.confirmed
		c.chooseLeaderLocked(d)
		if had && !d.confirmed {
			c.leaderLostLocked(d)
		}
	}
	chosen := all[max(slices.IndexFunc(all, func(d *destination) bool { return d.confirmed }), 0)]
	c.names.name, c.names.named, c.names.confirmed = chosen.name, chosen.named, chosen.confirmed
	if chosen.named {
		c.followLocked(c.names, chosen.leader.leader)
	}
}

func compareTerms(a, b *remoting.GatewayView) int {
	return cmp.Or(cmp.Compare(a.Generation, b.Generation), cmp.Compare(a.Term, b.Term))
}

// chooseLeaderLocked follows the leader of the highest term that a node of the broker group names.
func (c *cluster) chooseLeaderLocked(d *destination) {
	views := slices.DeleteFunc(c.viewsLocked(), func(v *remoting.GatewayView) bool {
		return v.BrokerGroup != d.name || v.Leader == ""
	})
	d.named, d.confirmed = len(views) > 0, false
	if !d.named {
		return
	}
	newest := slices.MaxFunc(views, compareTerms)
	for _, v := range views {
		if compareTerms(v, newest) < 0 {
			v.Leader, v.Leads = "", false // A silent former leader must not count again in the next election.
		} else if v.Leads {
			newest = v
		}
	}
	first := d.leader == nil
	changed := c.followLocked(d, leader{c.id, d.name, newest.Leader, newest.Generation, newest.Term})
	n := c.nodes[newest.Leader]
	d.confirmed = n != nil && n.view != nil && n.view.Leads
	if !changed {
		return
	}
	c.g.logger.Info("following a leader", "broker-group", d.name, "address", newest.Leader, "term", newest.Term)
	if !first {
		c.g.counts.leaderChanges.Add(1)
	}
	if n != nil && !d.confirmed {
		n.probe()
	}
}

// followLocked reports whether the leader is a new one. It then ends the former leadership.
func (c *cluster) followLocked(d *destination, l leader) bool {
	if d.leader != nil {
		if d.leader.leader == l {
			return false
		}
		d.leader.end()
	}
	d.leader = &leadership{leader: l}
	d.leader.ctx, d.leader.end = context.WithCancel(c.g.ctx)
	return true
}

// problem returns why a destination has no confirmed leader, or nil.
func (c *cluster) problem(d *destination) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.problemLocked(d)
}

func (c *cluster) problemLocked(d *destination) error {
	if d.confirmed {
		return nil
	}
	if d.named {
		if n := c.nodes[d.leader.address]; n != nil && n.err != nil {
			return fmt.Errorf("the leader of broker group %s at %s cannot be used: %w%s", d.name, n.address, n.err,
				c.otherClusterAdviceLocked())
		}
	}
	if len(c.viewsLocked()) > 0 {
		return fmt.Errorf("broker group %s has no leader; a majority of its nodes must be running and connected%s",
			d.name, c.otherClusterAdviceLocked())
	}
	example := c.nodes[c.g.cfg.NameServers[0]]
	for _, n := range c.nodes {
		if errors.Is(n.err, errOldNode) {
			example = n
		}
	}
	if example == nil || example.err == nil {
		return errors.New("no node has responded yet")
	}
	return fmt.Errorf("no node can be used; %s: %w", example.address, example.err)
}

// otherClusterAdviceLocked says why the gateway does not follow a name server to another cluster, or returns "".
func (c *cluster) otherClusterAdviceLocked() string {
	moved := slices.IndexFunc(c.g.cfg.NameServers, func(address string) bool {
		n := c.nodes[address]
		return n != nil && errors.Is(n.err, errOtherCluster)
	})
	if moved < 0 {
		return ""
	}
	remaining := slices.DeleteFunc(slices.Sorted(maps.Keys(c.nodes)), func(address string) bool {
		return c.nodes[address].view == nil
	})
	return fmt.Sprintf("; the name server %s belongs to another cluster, and to follow it you must restart the "+
		"gateway or stop the former cluster's nodes at %s", c.g.cfg.NameServers[moved], strings.Join(remaining, ", "))
}
