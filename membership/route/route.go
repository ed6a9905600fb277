// Package route builds topic routes and the cluster table from replicated tables (topics, nodes, the directory of
// the other broker groups), Raft's leadership and gossip, which names the other groups' leaders. The leader is broker
// 0, and replicas keep stable ids. A replica that gossip has declared dead is left out, as RocketMQ drops a killed
// slave; a suspected one stays, and the leader always does: Raft decides who leads.
//
// Only the last leader is cached, so a new leader or a changed topic is in the next answer.
// Never-Guess: a node that has no leader, or has not caught up with it, answers ErrNoLeader and
// never that a topic does not exist. The exception is a topic of another group, for which the copy in the directory
// counts: otherwise one group that is down would keep new consumers from starting anywhere.
package route

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/membership"
)

// Broker is one broker group as clients see it.
type Broker struct {
	Name    string // brokerName
	Cluster string
	Addrs   map[int64]string // 0 = leader
	// LeaderAddress is an address of the operator's that always leads to the leader, or "".
	LeaderAddress string
	// Down is as in Outages.
	Down bool
}

// Queue is one topic's queues in one group.
type Queue struct {
	BrokerName                 string
	Read, Write, Perm, SysFlag int32
}

// Route is a topic's route.
type Route struct {
	Brokers []Broker
	Queues  []Queue
	// Left has the queues of the withdrawn shares that only broadcasting clients get. It is empty once all broker
	// groups record their broadcasters, because all clients then get the same route.
	Left []Queue
	// Standby are further names for writing only: a producer retries on one when a leader is gone.
	Standby        []Standby
	OrderTopicConf string
}

// Errors.
var (
	ErrNoTopic  = errors.New("route: no such topic")
	ErrNoLeader = errors.New("route: no leader is known")
	// ErrCatchingUp is an ErrNoLeader too: there is one, but this node's tables are behind.
	ErrCatchingUp = fmt.Errorf("route: this node has not caught up with its leader yet: %w", ErrNoLeader)
)

// DefaultLastLeaderGrace is Config.LastLeaderGrace's default.
const DefaultLastLeaderGrace = 3 * time.Second

// BrokerGroup is this node's broker group.
type BrokerGroup struct {
	Name        string // brokerName
	ClusterName string
	Tables      *metadata.Tables
	// Leader returns the leader that this node's Raft knows now; false while none is known.
	Leader func() (nodeID string, ok bool)
	// Deposed reports that this node led and lost its quorum: the last leader, this node itself, is
	// then not published for LastLeaderGrace, since clients must find the majority. nil: never.
	Deposed func() bool
	// Members are the node ids of the group's Raft configuration. nil: all nodes of the tables.
	Members func() []string
	// CaughtUp reports that the tables have once held all that the leader had committed
	// since this process started. nil: as soon as there has been a leader and the settings are there.
	CaughtUp func() bool
	// Standby says which topics get a standby name.
	Standby StandbyChoice
	// NodeID and ClientAddr are this node's. The address overrides the tables, which in a clone have the address of the
	// original until the leader has recorded the new one (Copy-Harms-Nothing).
	NodeID, ClientAddr string
	// LeaderAddress returns Broker.LeaderAddress. It may be nil.
	LeaderAddress func() string
	// Silent reports whether a replica does not respond. Routes with a leader address leave it out. It may be nil.
	Silent func(nodeID string) bool
	// Withheld returns an error while this node's own address may lead to another cluster. It may be nil.
	Withheld func() error
}

// Config of New.
type Config struct {
	Own BrokerGroup
	// Gossip lists the members; nil where there is no gossip. They give addresses that the
	// tables don't know yet.
	Gossip func() []membership.Member
	// LeaderOf is membership.Membership.Leader. Only a cluster with several broker groups needs it.
	LeaderOf func(brokerGroup string) (membership.Tags, bool)
	// Down is Outages.Down. With nil, no broker group is ever down.
	Down func(brokerGroup string) bool
	// LastLeaderGrace is how long the last leader is still published when none is known (3 s): a
	// brokerName without id 0 costs producers more than an outdated leader for the time of an
	// election.
	LastLeaderGrace time.Duration
	// Now is the clock (time.Now).
	Now func() time.Time
}

// Router answers routes. Its methods may be called from any goroutine.
type Router struct {
	cfg      Config
	start    time.Time
	external bool

	mu   *sync.Mutex // shared with the external Router, as last is
	last *lastLeader // guarded by mu
}

// lastLeader is what was known about a group's leader when it was last asked.
type lastLeader struct {
	nodeID string
	lostAt time.Time // zero while it leads
	ever   bool      // there has been one since start
}

// New returns a Router.
func New(cfg Config) *Router {
	if cfg.LastLeaderGrace <= 0 {
		cfg.LastLeaderGrace = DefaultLastLeaderGrace
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	return &Router{cfg: cfg, start: cfg.Now(), mu: new(sync.Mutex), last: new(lastLeader)}
}

// LeaderChanged notes a changed leadership. Call it when Raft reports one: the grace period of the
// last leader then begins when it was lost, and not at the next request.
func (r *Router) LeaderChanged() { r.leader() }

// Topic returns a topic's route for applications. It may lack the shares of broker groups that are down (Whole-List).
// It returns ErrNoTopic only when this node knows for certain that its own broker group has no share.
func (r *Router) Topic(name string) (Route, error) { return r.topic(name, r.cfg.Down) }

// WholeTopic is Topic for RaftMQ's own tools. It always names all shares (All-Or-Aloud).
func (r *Router) WholeTopic(name string) (Route, error) { return r.topic(name, nil) }

func (r *Router) topic(name string, down func(brokerGroup string) bool) (Route, error) {
	tables, l := r.cfg.Own.Tables, r.leader()
	if err := l.usable(&r.cfg.Own); err != nil {
		return Route{}, err
	}
	shares, left := tables.RoutedShares(name, down)
	if len(shares) == 0 && !l.now {
		return Route{}, ErrNoLeader // the next leader may have it
	} else if len(shares) == 0 {
		return Route{}, ErrNoTopic
	}
	var out Route
	members := r.members()
	for _, s := range shares {
		v := r.view(s.BrokerGroup, l.nodeID, members)
		b, ok := r.broker(v)
		if !ok {
			return Route{}, ErrNoLeader
		}
		out.Brokers = append(out.Brokers, b)
		out.Queues = append(out.Queues, Queue{s.BrokerGroup, s.Read, s.Write, s.Perm, s.SysFlag})
		// A spread topic is retried in another broker group, and a standby name would break Same-Queue.
		if len(shares)+len(left) == 1 {
			out.Standby = r.standby(v, s)
		}
	}
	for _, s := range left {
		queue := Queue{s.BrokerGroup, s.Read, s.Write, s.Perm &^ metadata.PermWrite, s.SysFlag}
		if tables.StaysReadable(name) {
			out.Queues = append(out.Queues, queue)
		} else if !tables.AllRecordBroadcasters() {
			out.Left = append(out.Left, queue)
		}
	}
	slices.SortFunc(out.Queues, func(a, b Queue) int { return strings.Compare(a.BrokerName, b.BrokerName) })
	if v, ok := tables.OrderedQueues(name); ok {
		out.OrderTopicConf = withoutClosed(cleanOrderConf(v), slices.Concat(shares, left))
	}
	return out, nil
}

// views describes all broker groups, sorted by name. It fails if this node's group has no leader: gossip alone is not
// enough.
func (r *Router) views() (views []*groupView, err error) {
	own, l := &r.cfg.Own, r.leader()
	if err := l.usable(own); err != nil {
		return nil, err
	}
	members := r.members()
	for _, name := range own.Tables.Directory().NamesWith(own.Name) {
		views = append(views, r.view(name, l.nodeID, members))
	}
	return views, nil
}

// Clusters lists the broker groups, sorted by name. It lacks another group only if no node of it was ever seen.
func (r *Router) Clusters() (out []Broker, err error) {
	views, err := r.views()
	for _, v := range views {
		if b, ok := r.broker(v); ok {
			out = append(out, b)
		} else if v.name == r.cfg.Own.Name {
			return nil, ErrNoLeader
		}
	}
	return out, err
}

// EveryGroup returns a route that names all broker groups, also one of which no address is known (All-Or-Aloud).
func (r *Router) EveryGroup() (out Route, err error) {
	views, err := r.views()
	for _, v := range views {
		b, _ := r.broker(v)
		b.Name, b.Cluster = v.name, v.cluster
		out.Brokers = append(out.Brokers, b)
		out.Queues = append(out.Queues, Queue{v.name, 1, 1, metadata.PermRead | metadata.PermWrite, 0})
	}
	return out, err
}

// Several reports whether the cluster has more than one broker group.
func (r *Router) Several() bool { return r.cfg.Own.Tables.Directory().Several() }

// Topics lists the names of the topics of a cluster, or of all when cluster is "", that keep
// accepts by their system flag (nil: all). They are sorted, and no name comes twice.
func (r *Router) Topics(cluster string, keep func(sysFlag int32) bool) ([]string, error) {
	own, out := &r.cfg.Own, []string{}
	if err := r.leader().usable(own); err != nil {
		return nil, err
	} else if cluster != "" && cluster != own.ClusterName {
		return out, nil
	}
	add := func(name string, sysFlag int32) {
		if keep == nil || keep(sysFlag) {
			out = append(out, name)
		}
	}
	for t := range own.Tables.EachTopic {
		add(t.TopicName, t.TopicSysFlag)
	}
	d := own.Tables.Directory()
	for _, name := range d.Names() {
		for s := range d.Copy(name).EachShare {
			add(s.Topic, s.SysFlag)
		}
	}
	slices.Sort(out)
	return slices.Compact(out), nil
}

// leadership is a group's leader for one answer.
type leadership struct {
	nodeID string // the leader, or the last one within its grace; "" for none
	now    bool   // it leads now
	ever   bool
}

// leader asks who leads this node's group and keeps what is needed for the grace.
func (r *Router) leader() leadership {
	g := &r.cfg.Own
	id, ok := g.Leader()
	deposed := !ok && g.Deposed != nil && g.Deposed()
	now := r.cfg.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	last := r.last
	if ok && id != "" {
		*last = lastLeader{nodeID: id, ever: true}
		return leadership{nodeID: id, now: true, ever: true}
	}
	if last.ever && last.lostAt.IsZero() {
		last.lostAt = now
	}
	if last.ever && now.Sub(last.lostAt) <= r.cfg.LastLeaderGrace && !deposed {
		return leadership{nodeID: last.nodeID, ever: true}
	}
	return leadership{ever: last.ever}
}

// usable returns why g's tables may not be used for answers, nil if they may.
func (l leadership) usable(g *BrokerGroup) error {
	if l.nodeID == "" {
		return ErrNoLeader
	}
	if g.CaughtUp != nil && !g.CaughtUp() {
		return ErrCatchingUp
	}
	if _, ok := g.Tables.Settings(); !ok {
		return ErrCatchingUp
	}
	if g.Withheld != nil {
		return g.Withheld()
	}
	return nil
}

// broker is a group as clients see it: the leader as 0, every other member under its number. A replica that is dead,
// never votes, or has no number or no address, is left out. false without an address of the leader.
func (r *Router) broker(v *groupView) (Broker, bool) {
	leader := v.addr(v.leader)
	if leader == "" {
		return Broker{}, false
	}
	b := Broker{Name: v.name, Cluster: v.cluster, Addrs: map[int64]string{0: leader}, LeaderAddress: v.leaderAddress}
	b.Down = r.cfg.Down != nil && r.cfg.Down(v.name)
	var members []string
	configured := v.name == r.cfg.Own.Name && r.cfg.Own.Members != nil
	if configured {
		members = r.cfg.Own.Members()
	}
	for _, n := range v.nodes {
		if n.ID == v.leader || n.Number < 1 || v.dead(n.ID) || configured && !slices.Contains(members, n.ID) {
			continue
		}
		if silent := r.cfg.Own.Silent; v.leaderAddress != "" && silent != nil && silent(n.ID) {
			continue
		}
		if a := v.addr(n.ID); a != "" {
			b.Addrs[n.Number] = a
		}
	}
	return b, true
}

// cleanOrderConf keeps the items "brokerName:queues" of an ordered topic's list. Go clients
// panic on anything else in it, a trailing semicolon included.
func cleanOrderConf(v string) string {
	items := strings.Split(v, ";")
	kept := items[:0]
	for _, it := range items {
		name, n, ok := strings.Cut(it, ":")
		if ok && name != "" {
			if _, err := strconv.ParseUint(n, 10, 31); err == nil {
				kept = append(kept, it)
			}
		}
	}
	return strings.Join(kept, ";")
}

// withoutClosed removes the closed shares from an ordered topic's list, unless nothing would remain. The home group
// owns the list, so the list still names the home group's share if that was closed during an outage.
func withoutClosed(list string, shares []command.Share) string {
	items := slices.DeleteFunc(strings.Split(list, ";"), func(item string) bool {
		name, _, _ := strings.Cut(item, ":")
		return slices.ContainsFunc(shares, func(s command.Share) bool {
			return s.BrokerGroup == name && s.State == command.ShareClosed
		})
	})
	if len(items) == 0 {
		return list
	}
	return strings.Join(items, ";")
}
