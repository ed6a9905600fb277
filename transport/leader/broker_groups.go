package leader

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"sync"

	"raftmq/fsm/raftnode"
	"raftmq/transport/remoting"
)

// BrokerGroupsConfig of NewBrokerGroups.
type BrokerGroupsConfig struct {
	// Own names this node's broker group, whose leader Router and Remote reach.
	Own    string
	Router *Router
	Remote *Remote
	// Leader returns the id and client address of another group's last known leader, or empty strings.
	Leader func(brokerGroup string) (nodeID, clientAddr string)
	// Term returns the term of that leader, or 0.
	Term func(brokerGroup string) uint64
	// Ask sends a request to the node at an address.
	Ask func(ctx context.Context, addr string, cmd *remoting.Command) (*remoting.Command, error)
	// Link is how a Remote connects. Its Leader is replaced.
	Link LinkConfig
}

// BrokerGroups has a Router and a Remote for the leader of each broker group. Those of another group never serve a
// request on this node. Each group has its own connections and limits, so one that is down holds up no other
// (Groups-Fail-Alone). Callers pass only names from the cluster's list, because what is made for a name stays.
type BrokerGroups struct {
	cfg BrokerGroupsConfig

	mu      sync.RWMutex
	others  map[string]*otherGroup // guarded by mu
	stopped bool                   // guarded by mu
}

// otherGroup is the Raft of a Router for another group: this node is a follower there for ever.
type otherGroup struct {
	name   string
	leader func() (nodeID, clientAddr string)
	term   func() uint64
	router *Router
	remote *Remote
	told   string // the leader's id and address at the last MembersChanged
}

func (g *otherGroup) State() raftnode.State {
	id, _ := g.leader()
	return raftnode.State{Role: raftnode.Follower, Term: g.term(), LeaderID: id}
}

func (*otherGroup) Certain() bool                 { return false }
func (*otherGroup) Confirm(context.Context) error { return ErrNotLeader }

// NewBrokerGroups returns a BrokerGroups. Stop, Wait and Close must follow, as for its Router and Remote.
func NewBrokerGroups(cfg BrokerGroupsConfig) *BrokerGroups {
	return &BrokerGroups{cfg: cfg, others: map[string]*otherGroup{}}
}

// Router returns the way of single requests to a group's leader.
func (b *BrokerGroups) Router(name string) *Router {
	if name == b.cfg.Own {
		return b.cfg.Router
	}
	return b.other(name).router
}

// Remote returns the way of calls to a group's leader.
func (b *BrokerGroups) Remote(name string) *Remote {
	if name == b.cfg.Own {
		return b.cfg.Remote
	}
	return b.other(name).remote
}

func (b *BrokerGroups) other(name string) *otherGroup {
	b.mu.RLock()
	g := b.others[name]
	b.mu.RUnlock()
	if g != nil {
		return g
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.others[name] == nil {
		if b.others[name] = b.newOther(name); b.stopped {
			b.others[name].router.Stop()
		}
	}
	return b.others[name]
}

func (b *BrokerGroups) newOther(name string) *otherGroup {
	g := &otherGroup{name: name, leader: func() (string, string) { return b.cfg.Leader(name) }}
	g.term = func() uint64 { return b.cfg.Term(name) }
	if id, addr := g.leader(); id != "" {
		g.told = id + " " + addr
	}
	cfg, link := b.cfg.Router.cfg, b.cfg.Link
	cfg.Raft, cfg.Leader = g, g.leader
	cfg.ExternalLeader = func() (string, netip.AddrPort) { return "", netip.AddrPort{} }
	cfg.Invoke = func(ctx context.Context, cmd *remoting.Command) (*remoting.Command, error) {
		if _, addr := g.leader(); addr != "" {
			return b.cfg.Ask(ctx, addr, cmd)
		}
		return nil, ErrNoLeader
	}
	g.router = New(cfg)
	link.Leader, link.Spawn = g.leader, g.router.Spawn
	g.remote = NewRemote(g.router, link)
	return g
}

func (b *BrokerGroups) all() []*otherGroup {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return slices.Collect(maps.Values(b.others))
}

// MembersChanged wakes the requests that wait for another group's leader, if that has changed. It returns those of the
// named groups in which one leader has followed another. Call it from one goroutine, at each change in gossip.
func (b *BrokerGroups) MembersChanged(names []string) (changed []string) {
	for _, name := range names {
		if name != b.cfg.Own {
			b.other(name)
		}
	}
	for _, g := range b.all() {
		if id, addr := g.leader(); id != "" && id+" "+addr != g.told {
			if g.told != "" {
				changed = append(changed, g.name)
			}
			g.told = id + " " + addr
			g.router.StateChanged()
		}
	}
	return changed
}

// Stop ends the requests that wait for any group's leader.
func (b *BrokerGroups) Stop() {
	b.mu.Lock()
	b.stopped = true
	b.mu.Unlock()
	b.cfg.Router.Stop()
	for _, g := range b.all() {
		g.router.Stop()
	}
}

// Wait returns when all goroutines have ended, after Stop.
func (b *BrokerGroups) Wait() {
	b.cfg.Router.Wait()
	for _, g := range b.all() {
		g.router.Wait()
	}
}

// Close ends the connections of all Remotes.
func (b *BrokerGroups) Close() error {
	err := b.cfg.Remote.Close()
	for _, g := range b.all() {
		err = errors.Join(err, g.remote.Close())
	}
	return err
}
