package grpc

import (
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/scripts/testkit"
	"raftmq/scripts/testkit/wire"
	"raftmq/transport"
	"raftmq/transport/leader"

	pb "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
)

// cluster has broker groups of one node. The first is the home group. Its gossip never notices a failure.
type cluster struct {
	t      testing.TB
	names  []string
	groups map[string]*group
}

// group is a node and the way by which other groups reach it.
type group struct {
	*node
	way     net.Listener
	term    atomic.Uint64
	silence atomic.Pointer[chan struct{}] // nothing passes until it is closed
	conns   sync.Map
}

// newCluster starts the groups, which know nothing of each other until join.
func newCluster(t testing.TB, names ...string) *cluster {
	c := &cluster{t: t, names: names, groups: map[string]*group{}}
	for _, name := range names {
		g := &group{way: testkit.Listen(t)}
		c.groups[name] = g
		g.term.Store(1)
	}
	for _, name := range names {
		c.start(name)
	}
	return c
}

func (c *cluster) start(name string) {
	g, router := c.groups[name], leader.New(leader.Config{})
	others := leader.NewBrokerGroups(leader.BrokerGroupsConfig{
		Own:    name,
		Router: router,
		Remote: leader.NewRemote(router, leader.LinkConfig{Dial: wire.Dial}),
		Link:   leader.LinkConfig{Dial: wire.Dial},
		Leader: func(name string) (string, string) { return name, c.groups[name].way.Addr().String() },
		Term:   func(name string) uint64 { return c.groups[name].term.Load() },
	})
	c.t.Cleanup(func() {
		others.Stop()
		others.Wait()
		_ = others.Close()
	})
	g.node = newNodeOf(c.t, name, "", func(cfg *Config, _ *transport.Config) {
		cfg.Home = c.names[0]
		cfg.LeaderOf = func(name string) (uint64, bool) { return c.groups[name].term.Load(), true }
		cfg.RemoteOf = func(name string) *leader.Remote {
			if c.groups[name] == nil {
				c.t.Errorf("a way to %q was made", name)
			}
			return others.Remote(name)
		}
	})
	g.raft.Lead(1)
	g.change(c.t, command.Raise{Level: command.LevelBrokerGroups})
	go g.pass()
	c.t.Cleanup(g.kill)
}

// joined returns a cluster in which the topic T has four queues in some groups.
func joined(t testing.TB, names []string, sharesOfT ...string) *cluster {
	c := newCluster(t, names...)
	c.join()
	for _, name := range sharesOfT {
		c.put(name, messaging.NewTopic("T", 4))
	}
	return c
}

func (c *cluster) join() {
	for _, name := range c.names {
		c.groups[c.names[0]].change(c.t, command.BrokerGroup{Name: name, ID: name})
	}
	c.copyListings()
}

func (c *cluster) put(name string, topic command.TopicConfig) {
	c.groups[name].change(c.t, command.TopicPut{Topic: topic})
	c.copyListings()
}

// copyListings does what the directory's loops do.
func (c *cluster) copyListings() {
	for i, from := range c.names {
		for _, to := range c.names {
			if l := c.groups[from].raft.Tables.OwnListing(command.ListingHead{}, nil); to != from {
				c.groups[to].change(c.t, command.ListingCopy{BrokerGroup: from, Home: i == 0, Joined: i == 0,
					Head: &l.Head, Buckets: l.Buckets[:]})
			}
		}
	}
}

func (c *cluster) connect(name string) *client {
	return c.groups[name].connect(c.t, c.groups[name].node)
}

// stored is how many messages of T a group has.
func (g *group) stored() (n int64) {
	for id := range int32(16) {
		n += g.raft.Store.MaxOffset("T", id)
	}
	return n
}

func (g *group) pass() {
	for {
		in, err := g.way.Accept()
		if err != nil {
			return
		}
		out, err := testkit.Dial(g.addr)
		if err != nil {
			_ = in.Close()
			continue
		}
		g.conns.Store(in, nil)
		for _, pair := range [][2]net.Conn{{in, out}, {out, in}} {
			go func() {
				_, _ = io.Copy(heldBy{g, pair[0]}, pair[1])
				_ = pair[0].Close()
			}()
		}
	}
}

type heldBy struct {
	*group
	to net.Conn
}

func (h heldBy) Write(b []byte) (int, error) {
	if silence := h.silence.Load(); silence != nil {
		<-*silence
	}
	return h.to.Write(b)
}

// pause makes the group silent, as a stopped process is.
func (g *group) pause() { g.silence.Store(new(make(chan struct{}))) }

func (g *group) resume() {
	if silence := g.silence.Swap(nil); silence != nil {
		close(*silence)
	}
}

// kill makes the group unreachable for ever.
func (g *group) kill() {
	_ = g.way.Close()
	for conn := range g.conns.Range {
		_ = conn.(net.Conn).Close()
	}
	g.resume()
}

// elect makes the group's node lead a new term, without what it knew of consumers.
func (g *group) elect() {
	term := g.raft.State().Term + 1
	g.raft.Follow(term, "")
	g.raft.Lead(term)
	g.term.Store(term)
}

// storeIn puts a message into a group's share of T, as a remoting producer can.
func (g *group) storeIn(t testing.TB, m *pb.Message) *pb.SendResultEntry {
	t.Helper()
	request := &pb.SendMessageRequest{Messages: []*pb.Message{m}}
	r, err := g.store(t.Context(), fuzzHost, request, false, messaging.FirstTry)
	if err != nil {
		t.Fatal(err)
	}
	return r.Entries[0]
}

func bodies(messages []*pb.Message) (all []string) {
	for _, m := range messages {
		all = append(all, string(m.Body))
	}
	slices.Sort(all)
	return all
}
