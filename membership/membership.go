// Package membership is the gossip layer (memberlist): which nodes exist, at which addresses, in
// which group, and which one leads it. Its state is lost on restart without harm, and never changes
// Raft membership or a route by itself: a member that gossip suspects or calls failed is reported
// so and stays listed.
//
// Nodes of another cluster, and a second node that uses a live one's id, are refused and reported
// (Config.OnRefused). A node that comes back with another address is admitted at once if it has the
// same data folder (Tags.Incarnation) and no process answers at the old address, otherwise as soon
// as gossip has found the old address dead.
package membership

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/memberlist"
)

// Errors. The last three are what OnRefused gets.
var (
	// ErrClosed: the membership was closed.
	ErrClosed = errors.New("membership: closed")
	// ErrOtherCluster: the node belongs to a cluster of another name or id.
	ErrOtherCluster = errors.New("membership: node of another cluster")
	// ErrNameConflict: two addresses claim the same node id.
	ErrNameConflict = errors.New("membership: node id in use at another address")
	// ErrBadTags: the node's tags cannot be read.
	ErrBadTags = errors.New("membership: unreadable tags")
)

// Tags are what a node announces about itself (at most 512 bytes encoded).
type Tags struct {
	// ClusterID is the id of the node's broker group with its generation; "" until the node belongs to one.
	NodeID, ClusterName, ClusterID string
	BrokerGroup                    string // RocketMQ brokerName
	ClientAddr, RaftAddr, HTTPAddr string
	Version                        string
	// Incarnation is random, made with the data folder: a wiped node is another Raft server than before.
	Incarnation     string
	BootstrapExpect int
	HasData         bool   // the node has Raft state: no node may bootstrap a new cluster
	LeaderTerm      uint64 // >0: this node leads its group in that term
	DiskFull        bool   // the node's store rejects messages because its disk is full
	FetchesLog      bool   // the node fetches the log bytes of a snapshot itself: the leader need not send them
	// Level is the highest feature level that the node's raftmq can apply, ClusterLevel its group's
	// as the node knows it; 0 from an older node that does not announce it, and before the node has
	// a group.
	Level, ClusterLevel int
	// StandbyAddr is where the node accepts writes and forwards them to the leader; "": nowhere.
	StandbyAddr string
	// ExternalAddr and ExternalStandbyAddr are the client and standby addresses for clients outside; "": none. No node
	// connects to them (Inside-Stays-Inside).
	ExternalAddr, ExternalStandbyAddr string
	Draining                          bool // the node is about to be stopped: clients should use other nodes
	// Decrypts: the node has gossip keys. Open sets it.
	Decrypts bool
	// NeverVotes asks the leader not to give the node a vote. A node that has one keeps it.
	NeverVotes bool
	// HomeGroup names the cluster's home group, and HomeID is the first id of that group once the node knows it. Both
	// are empty on the nodes of the home group.
	HomeGroup, HomeID string
	// HasSightedData: the join list of this empty node leads to its broker group, which it has not joined yet. Nodes
	// before 0.6 do not announce it, and read it as HasData.
	HasSightedData bool
}

// holdsData reports whether the node has the data of a cluster.
func (t Tags) holdsData() bool { return t.HasData || t.ClusterID != "" }

// State of a member as gossip sees it.
type State string

// States.
const (
	// Alive: it answers.
	Alive State = "alive"
	// Suspect: it has not answered this node's own probes for a while, and no member has declared
	// it failed yet. For display only.
	Suspect State = "suspect"
	// Failed: gossip has declared it dead. It stays listed (Config.KeepFailed).
	Failed State = "failed"
	// Left: it has sent its leave message. It stays listed for a while (Config.KeepLeft).
	Left State = "left"
)

// Member is one node.
type Member struct {
	Tags
	GossipAddr string
	// Leaving: it is alive and has announced that it is about to leave for good (AnnounceLeave).
	Leaving bool
	State   State
	Since   time.Time // of State, by this node's clock
	// ClockAhead is how far its wall clock is ahead of this node's, as last measured; 0 until then.
	ClockAhead time.Duration
}

// Lives reports whether gossip has neither declared the member dead nor seen it leave.
func (m Member) Lives() bool { return m.State == Alive || m.State == Suspect }

// Refused is a node that tries to join and is rejected.
type Refused struct {
	Member
	// Reason is one of the errors that Config.OnRefused gets.
	Reason error
}

// Config of Open.
type Config struct {
	Tags          Tags
	BindAddr      string // host:port, both TCP and UDP
	AdvertiseAddr string // host:port, default the bound address
	Logger        hclog.Logger
	// OnRefused is called when a node of another cluster name or id tries to join or is joined, or
	// when a node id is in use twice. It runs on the goroutine of OnChange, at most once in 30 s
	// for the same node and reason.
	OnRefused func(Member, error)
	// Copy is asked before each join of a node with data. nil: the cluster is no restored copy.
	Copy Copy

	// Keys encrypt gossip, 16, 24 or 32 bytes each; the first one is used for what is sent. None: plain gossip.
	Keys [][]byte
	// AcceptPlain is for a cluster in which not all nodes have keys yet: while it returns true, plain gossip is
	// accepted too, and nodes without keys get it. nil: never.
	AcceptPlain func() bool
	// Proofs returns a MAC of at least 16 bytes with each of the cluster's keys, first with the one in use. Members
	// must prove their tags with one unless AcceptPlain. Call SetKeys when the keys have changed. nil: no proofs.
	Proofs func(message []byte) [][]byte

	// ProbeInterval is the interval of failure detection (default 1 s): one member is probed per
	// interval, and one that cannot be reached is declared failed after about five intervals.
	ProbeInterval time.Duration
	// Now is this node's wall clock, which the others compare with theirs (time.Now).
	Now func() time.Time
	// KeepFailed is how long a failed member stays listed (default 72 h), KeepLeft a left one (1 h).
	KeepFailed, KeepLeft time.Duration

	// inMemory takes the place of the sockets in tests.
	inMemory func(ctx context.Context, bind *net.TCPAddr) *transport
}

func (c *Config) acceptsPlain() bool { return c.AcceptPlain != nil && c.AcceptPlain() }

// ensureDefaults fills in zero values.
func (c *Config) ensureDefaults() {
	c.Logger = cmp.Or(c.Logger, hclog.NewNullLogger())
	c.ProbeInterval = cmp.Or(c.ProbeInterval, time.Second)
	if c.Now == nil {
		c.Now = time.Now
	}
	c.KeepFailed = cmp.Or(c.KeepFailed, 72*time.Hour)
	c.KeepLeft = cmp.Or(c.KeepLeft, time.Hour)
}

// Membership is the open gossip layer.
type Membership struct {
	cfg    Config
	logger hclog.Logger
	list   *memberlist.Memberlist
	ring   *memberlist.Keyring // nil: plain gossip
	table  *table
	own    map[string]bool // addresses of our own, not worth joining

	transport *transport
	nodeID    string

	ctx    context.Context // ends with Close; cuts dials and joins
	cancel context.CancelFunc
	wg     sync.WaitGroup

	wakeSpread chan struct{} // tags changed
	wakeJoin   chan struct{} // alone, in conflict, or new addresses

	mu struct {
		sync.Mutex
		joinAddrs   []string
		sightedData map[string]bool // by node id; see noteSighting
		namesake    Member          // a node of another cluster with this cluster's name, which a copy has sighted
		// sightedClusters has a node of each cluster, by the cluster's id; see rememberClusters.
		sightedClusters map[string]Member
		left            bool
		closed          bool
	}
	leaveOnce sync.Once
	leaveErr  error
	closeOnce sync.Once
	closeErr  error
}

// Open binds the port and starts gossip without contacting any node.
func Open(cfg Config) (*Membership, error) {
	cfg.ensureDefaults()
	cfg.Tags.Decrypts = len(cfg.Keys) > 0
	logger := cfg.Logger.Named("membership")
	if cfg.Tags.NodeID == "" || cfg.Tags.ClusterName == "" {
		return nil, fmt.Errorf("membership: node id %q and cluster name %q must both be given", cfg.Tags.NodeID,
			cfg.Tags.ClusterName)
	}
	if _, err := newTable(cfg, logger, nil).encodeLocked(cfg.Tags); err != nil {
		return nil, err
	}
	bind, err := resolve("bind", cfg.BindAddr)
	if err != nil {
		return nil, err
	}
	if cfg.AdvertiseAddr == "" && bind.IP.To4() == nil && bind.IP.IsUnspecified() {
		return nil, fmt.Errorf(
			"membership: bind address %s is not reachable from other nodes: set an advertise address",
			cfg.BindAddr)
	}
	ctx, cancel := context.WithCancel(context.Background())
	m := &Membership{
		cfg:        cfg,
		logger:     logger,
		nodeID:     cfg.Tags.NodeID,
		ctx:        ctx,
		cancel:     cancel,
		wakeSpread: make(chan struct{}, 1),
		wakeJoin:   make(chan struct{}, 1),
	}
	m.mu.sightedData = map[string]bool{}
	m.mu.sightedClusters = map[string]Member{}
	m.table = newTable(cfg, logger, func() { signal(m.wakeJoin) })

	ml := listConfig(cfg, logger)
	t, err := cfg.newTransport(ctx, bind, ml.Logger)
	if err != nil {
		cancel()
		return nil, err
	}
	ml.Transport = t
	if err := m.encrypt(ml, t); err != nil {
		cancel()
		t.Shutdown()
		return nil, err
	}
	ml.BindAddr, ml.BindPort = bind.IP.String(), t.GetAutoBindPort()
	ml.AdvertisePort = ml.BindPort
	if cfg.AdvertiseAddr != "" {
		adv, err := resolve("advertise", cfg.AdvertiseAddr)
		if err == nil && (adv.IP == nil || adv.IP.IsUnspecified()) {
			err = fmt.Errorf("membership: advertise address %s is not reachable from other nodes", cfg.AdvertiseAddr)
		}
		if err != nil {
			cancel()
			t.Shutdown()
			return nil, err
		}
		ml.AdvertiseAddr = adv.IP.String()
		if adv.Port != 0 {
			ml.AdvertisePort = adv.Port
		}
	}
	m.table.install(ml)
	list, err := memberlist.Create(ml)
	if err != nil {
		cancel()
		t.Shutdown()
		return nil, fmt.Errorf("membership: start gossip on %s: %w", cfg.BindAddr, err)
	}
	m.list, m.transport = list, t
	self := list.LocalNode().Address()
	m.table.setSelfAddr(self)
	m.own = map[string]bool{self: true, cfg.BindAddr: true, cfg.AdvertiseAddr: true}
	m.wg.Go(m.spreadTags)
	m.wg.Go(m.rejoin)
	m.wg.Go(func() { m.table.notify(ctx) })
	logger.Info("gossip started", "address", self)
	return m, nil
}

// Members lists all known nodes, itself included, sorted by node id.
func (m *Membership) Members() []Member { return m.table.members(time.Now()) }

// Member is one member by its node id.
func (m *Membership) Member(nodeID string) (Member, bool) { return m.table.member(nodeID, time.Now()) }

// ClockDifference is the largest difference between this node's clock and that of another living
// member.
func (m *Membership) ClockDifference() (most time.Duration) {
	for _, other := range m.Members() {
		if other.State == Alive {
			most = max(most, other.ClockAhead.Abs())
		}
	}
	return most
}

// Refused lists the nodes that have tried to join a short while ago and were refused, sorted by node id.
func (m *Membership) Refused() []Refused { return m.table.refusedNodes(time.Now()) }

// Self is this node as it announces itself.
func (m *Membership) Self() Member { return m.table.self() }

// UpdateTags changes this node's tags, at once for its own Members, and spreads them in the
// background. Node id and cluster name stay as they are. An error leaves the tags unchanged.
func (m *Membership) UpdateTags(change func(*Tags)) error {
	if m.ctx.Err() != nil {
		return ErrClosed
	}
	changed, err := m.table.updateSelf(change)
	if err != nil || !changed {
		return err
	}
	signal(m.wakeSpread)
	return nil
}

// AnnounceLeave announces that this node is about to leave for good, or that it stays after all.
// The node remains alive meanwhile; Leave sends the leave message itself.
func (m *Membership) AnnounceLeave(leaving bool) error {
	if m.ctx.Err() != nil {
		return ErrClosed
	}
	m.table.setLeaving(leaving)
	signal(m.wakeSpread)
	return nil
}

// OnChange registers a callback for any change of Members (coalesced, own goroutine). Before Join.
func (m *Membership) OnChange(f func()) { m.table.onChange(f) }

// spreadTimeout bounds one wait for changed tags to reach the members; gossip continues to send
// them afterwards.
const spreadTimeout = 2 * time.Second

// spreadTries bounds the tries for one change, since memberlist takes none from a node that has left.
const spreadTries = 5

// spreadRepeats is the number of probe intervals in which changed tags are announced again. memberlist sends them for
// less than one interval, so a short cut of the network can lose them all. A longer cut makes the members declare
// this node failed, and they get its tags when it joins again.
const spreadRepeats = 5

// spreadTags announces changed tags. It needs a goroutine, since memberlist's UpdateNode waits
// until the tags have been sent often enough.
func (m *Membership) spreadTags() {
	repeats := 0
	for {
		var repeat <-chan time.Time
		if repeats > 0 {
			repeat = time.After(m.cfg.ProbeInterval)
		}
		select {
		case <-m.ctx.Done():
			return
		case <-m.wakeSpread:
			m.announceChange()
			repeats = spreadRepeats
		case <-repeat:
			m.announceAgain()
			repeats--
		}
	}
}

func (m *Membership) announceChange() {
	// After Close nothing is sent, so each further try would delay Close by the whole timeout.
	for try := 0; try < spreadTries && m.ctx.Err() == nil; try++ {
		if err := m.list.UpdateNode(spreadTimeout); err != nil {
			m.logger.Debug("other members have not confirmed this node's new tags yet", "error", err)
		}
		// memberlist drops an update in silence if it refutes a suspicion at the same moment.
		if m.table.isAnnounced() {
			return
		}
	}
}

// announceAgain queues the present tags. It does not wait until they are sent, because that wait would delay Close.
func (m *Membership) announceAgain() {
	m.mu.Lock()
	left := m.mu.left
	m.mu.Unlock()
	if left {
		return // Leave waits for its own announcement, and another announcement would end that wait.
	}
	_ = m.list.UpdateNode(time.Nanosecond) // The only error is the timeout.
}

// Leave sends the leave message, so that the other members list this node as left and not as
// failed. It returns when the message has been sent, or after timeout with an error; a second call
// returns the same. Gossip continues until Close, so that the message keeps spreading.
func (m *Membership) Leave(timeout time.Duration) error {
	m.leaveOnce.Do(func() {
		m.mu.Lock()
		closed := m.mu.closed
		m.mu.left = true
		m.mu.Unlock()
		if closed {
			m.leaveErr = ErrClosed
			return
		}
		// memberlist does not report whether a dead node has left: the tags do, so they are sent
		// first.
		m.table.setLeaving(true)
		if err := m.list.UpdateNode(timeout / 2); err != nil {
			m.logger.Debug("other members have not confirmed the leave message yet", "error", err)
		}
		if err := m.list.Leave(timeout / 2); err != nil {
			m.leaveErr = fmt.Errorf("membership: leave: %w", err)
			return
		}
		m.logger.Info("left the cluster's gossip")
	})
	return m.leaveErr
}

// Close stops gossip without a leave message; it is also required after Leave. A second call is
// harmless.
func (m *Membership) Close() error {
	m.closeOnce.Do(func() {
		m.mu.Lock()
		m.mu.closed = true
		m.mu.Unlock()
		m.cancel() // cuts dials first: joins and syncs end at once
		m.closeErr = m.list.Shutdown()
		m.wg.Wait()
	})
	return m.closeErr
}

// signal wakes the loop that waits for c; it is woken once for any number of signals.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
