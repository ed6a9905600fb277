package modeltest

import (
	"context"
	"errors"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/transport"
	"raftmq/transport/client"
	"raftmq/transport/directory"
	"raftmq/transport/leader"
	"raftmq/transport/remoting"

	"github.com/hashicorp/go-hclog"
)

// The numbers of the broker groups.
const (
	home = iota
	further
	maxBrokerGroups
)

var brokerNames = [maxBrokerGroups]string{"home", "further"}

// slowness is how long a request or an answer takes on a slow link.
const slowness = 400 * time.Millisecond

var errAway = errors.New("the broker group cannot be reached")

// network stands for the sockets and the gossip between the broker groups.
type network struct {
	reads      readFaults // of all nodes
	bucketAway atomic.Bool

	attention chan struct{} // a broker group checks a transaction, or has no leader
	ports     [maxBrokerGroups]atomic.Pointer[port]
	terms     [maxBrokerGroups]atomic.Uint64
	link      atomic.Pointer[link]
}

// link is the state of the network for some time.
type link struct {
	fault string // "", or an argument of the step "link"
	ended chan struct{}
}

func newNetwork() *network {
	n := &network{attention: make(chan struct{}, 1)}
	n.link.Store(&link{ended: make(chan struct{})})
	return n
}

func (n *network) setFault(fault string) { close(n.link.Swap(&link{fault, make(chan struct{})}).ended) }

// travel takes a request or an answer to the other side.
func (n *network) travel(ctx context.Context) error {
	for {
		l := n.link.Load()
		var arrived <-chan time.Time
		switch l.fault {
		case "":
			return nil
		case "broken":
			return errAway
		case "slow":
			arrived = time.After(slowness)
		}
		select {
		case <-arrived:
			return nil
		case <-l.ended:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// announce tells the other broker group of a new leader.
func (n *network) announce(on int, term uint64) {
	n.terms[on].Store(term)
	if other := n.ports[maxBrokerGroups-1-on].Load(); other != nil {
		other.leaders.MembersChanged([]string{brokerNames[on]})
	}
}

// port is a node's part in the exchange of listings. It is the listener of its server too.
type port struct {
	*directory.Exchange
	leaders *leader.BrokerGroups
	server  *transport.Server
	sockets chan net.Conn

	mu     sync.Mutex
	caller *client.Client // of the other broker group; nil until that asks
	closed bool
}

// connect starts the node's Service, and connects it with the directory as cmd/raftmq/replica does.
func (b *brokerGroup) connect() {
	n, other, p := b.network, maxBrokerGroups-1-b.on, &port{sockets: make(chan net.Conn, 1)}
	b.port, b.svc = p, b.node.Service(func(cfg *messaging.Config) {
		cfg.BrokerName = brokerNames[b.on]
		cfg.PeersFull = b.full.Load
		cfg.Source = unsteadyStore{b.source, &n.reads}
		cfg.CommandBytes, cfg.MaxUnfinished = b.limits.commandBytes, b.limits.unfinished
		cfg.AwaitCopies = func(ctx context.Context) { p.AwaitCopies(ctx) }
		cfg.Unheard = func(name string) time.Duration { return p.Unheard(name) }
		cfg.Refresh = func(ctx context.Context, names []string) { p.Refresh(ctx, names) }
	})
	p.leaders = leader.NewBrokerGroups(leader.BrokerGroupsConfig{
		Own: brokerNames[b.on],
		Router: leader.New(leader.Config{
			Raft:     b.node,
			Leader:   func() (string, string) { return "", "" },
			Stopping: b.svc.Stopping,
		}),
		Leader: func(name string) (string, string) { return strconv.FormatUint(n.terms[other].Load(), 10), name },
		Term:   func(string) uint64 { return n.terms[other].Load() },
		Ask: func(ctx context.Context, _ string, cmd *remoting.Command) (*remoting.Command, error) {
			if err := n.travel(ctx); err != nil {
				return nil, err
			}
			answer, err := n.ports[other].Load().invoke(ctx, cmd)
			return answer, errors.Join(err, n.travel(ctx))
		},
	})
	p.Exchange = directory.New(directory.Config{
		Own:     brokerNames[b.on],
		Home:    brokerNames[home],
		Tables:  b.node.Tables,
		Commit:  b.svc.Commit,
		Leaders: p.leaders,
		Head:    func() command.ListingHead { return command.ListingHead{} },
		Logger:  hclog.NewNullLogger(),
	})
	b.node.OnTables.Store(new(p.TablesChanged))
	p.TablesChanged()
	n.ports[b.on].Store(p)
}

func (p *port) invoke(ctx context.Context, cmd *remoting.Command) (*remoting.Command, error) {
	p.mu.Lock()
	if p.caller == nil && !p.closed {
		near, far := net.Pipe()
		p.sockets <- far
		p.caller = client.NewClient(near)
		p.server = transport.NewServer(transport.Config{Workers: 1, IdleTimeout: time.Hour})
		p.Register(p.server)
		p.server.Serve(p)
	}
	caller := p.caller
	p.mu.Unlock()
	if caller == nil {
		return nil, errAway
	}
	return caller.Invoke(ctx, cmd)
}

func (p *port) close() {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	p.leaders.Stop()
	p.leaders.Wait()
	if p.caller != nil {
		_ = p.caller.Close() // A pipe cannot fail to close.
		_ = p.server.Shutdown(ctx)
	}
}

// Accept implements net.Listener.
func (p *port) Accept() (net.Conn, error) {
	if socket, open := <-p.sockets; open {
		return socket, nil
	}
	return nil, net.ErrClosed
}

// Close implements net.Listener.
func (p *port) Close() error {
	close(p.sockets)
	return nil
}

// Addr implements net.Listener.
func (p *port) Addr() net.Addr { return &net.TCPAddr{} }

// joinHome is one attempt of a further broker group to join.
func (b *brokerGroup) joinHome() error {
	settings, _ := b.node.Tables.Settings()
	terms, err := b.port.Apply(ctx, settings, nil)
	if err != nil {
		return err
	}
	return b.port.Join(ctx, terms, time.Now().UnixMilli(), b.svc.Commit)
}

// hasCopyOf reports whether the directory has another broker group's listing as it is now.
func (b *brokerGroup) hasCopyOf(other *brokerGroup) bool {
	own := other.node.Tables.OwnListing(command.ListingHead{}, nil)
	copied := b.node.Tables.Directory().Copy(brokerNames[other.on])
	for i, bucket := range own.Buckets {
		if c := &copied.Buckets[i]; c.Sum != bucket.Sum || len(c.Shares) != len(bucket.Shares) {
			return false
		}
	}
	return copied.Head.Sum == own.Head.Sum
}
