package gateway

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/messaging/messagingtest"
	"raftmq/fsm/raftnode"
	"raftmq/membership/clients"
	"raftmq/scripts/testkit"
	"raftmq/scripts/testkit/wire"
	"raftmq/transport"
	"raftmq/transport/broker"
	"raftmq/transport/client"
	"raftmq/transport/clientcall"
	leaders "raftmq/transport/leader"
	"raftmq/transport/namesrv"
	"raftmq/transport/remoting"

	"github.com/hashicorp/go-hclog"
)

const (
	testTopic = "orders"
	testHome  = "peer-a"
	// moment is long enough for everything that waits for no timeout.
	moment = 50 * time.Millisecond
)

// site is two real brokers behind a gateway, in simulated time. The test plays Raft and the network.
type site struct {
	t       *testing.T
	a, b    *testNode
	gateway *Gateway
	term    uint64
	leader  *testNode
	nodes   sync.Map // *testNode by address
	// oldNodes makes the next election give the views of release 0.5.
	oldNodes bool
}

type testNode struct {
	address  string
	raft     *messagingtest.Raft
	svc      *messaging.Service
	server   *transport.Server
	clients  *clients.Registry
	gateways *namesrv.Gateways
	view     atomic.Pointer[remoting.GatewayView]
	// A deaf node gets nothing from the gateway, and the gateway gets nothing from a mute node.
	deaf, mute atomic.Bool
	// A write to a clogged node waits.
	clogged    atomic.Bool
	bucketAway atomic.Bool
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}

var withIndex = store.Config{MessageIndexEnable: true, MaxHashSlotNum: 100, MaxIndexNum: 1000}

// onSite runs a test in which node a leads.
func onSite(t *testing.T, cfg store.Config, test func(t *testing.T, s *site)) {
	testkit.Bubble(t, func(t *testing.T) {
		s := &site{t: t}
		s.a, s.b = s.newNode(cfg), s.newNode(cfg)
		s.elect(s.a)
		must(s.a.svc.Commit(t.Context(), command.Raise{Level: command.Newest}))
		must(s.a.svc.Commit(t.Context(), command.TopicPut{Topic: messaging.NewTopic(testTopic, 2)}))
		s.gateway = startGateway(t, Config{NameServers: []string{s.a.address}, Dial: s.dialNode})
		test(t, s)
	})
}

func startGateway(t *testing.T, cfg Config) *Gateway {
	if cfg.Listen == nil {
		cfg.Address = "127.0.0.1:0"
		cfg.Listen = func(string, string) (net.Listener, error) { return listenOnLocalhost(t), nil }
	}
	if cfg.Dial == nil {
		cfg.Dial = testkit.DialContext
	}
	if cfg.Logger == nil {
		cfg.Logger = hclog.New(&hclog.LoggerOptions{Output: testkit.Output(t)})
	}
	g, err := Start(cfg)
	must(err)
	t.Cleanup(func() {
		g.Close()
		if used := g.heldBytes(); used != 0 {
			t.Errorf("the closed gateway still counts %d bytes", used)
		}
	})
	time.Sleep(moment)
	return g
}

// listenOnLocalhost opens a new port of 127.0.0.1. In a bubble, testkit.Listen goes on to other IP addresses when it
// has used up the ports, but the gateway takes the host of its ports from its configuration.
func listenOnLocalhost(t *testing.T) net.Listener {
	l := testkit.Listen(t)
	if !testkit.InBubble() {
		return l
	}
	return testkit.Relisten(t, fmt.Sprintf("127.0.0.1:%d", addrPort(l.Addr()).Port()))
}

// newServer returns a node that only tells its view.
func newServer(t *testing.T) *testNode {
	n := &testNode{server: transport.NewServer(transport.Config{})}
	n.view.Store(&remoting.GatewayView{})
	n.gateways = namesrv.NewGateways(func(bool) remoting.GatewayView { return *n.view.Load() })
	n.gateways.Register(n.server)
	go n.gateways.Run(t.Context())
	listener := testkit.Listen(t)
	n.address = listener.Addr().String()
	n.server.Serve(listener)
	t.Cleanup(func() { _ = n.server.Shutdown(t.Context()) })
	return n
}

func (n *testNode) tell(view remoting.GatewayView) {
	n.view.Store(&view)
	n.gateways.Changed()
}

func (s *site) newNode(cfg store.Config) *testNode {
	raft := messagingtest.Open(s.t, messagingtest.Settings(), cfg)
	raft.KeepEntries()
	n := newServer(s.t)
	n.raft, n.clients = raft, clients.NewRegistry(raft.Now)
	n.svc = raft.Service(func(c *messaging.Config) { c.Source = awayBucket{raft.Store, &n.bucketAway} })
	router := leaders.New(leaders.Config{
		Raft:     raft,
		Leader:   func() (string, string) { return "", "" },
		Stopping: n.svc.Stopping,
	})
	never := func() bool { return false }
	b := broker.New(broker.Config{
		Messaging: n.svc,
		Tables:    raft.Tables,
		Clients:   n.clients,
		Leader:    router,
		Calls: clientcall.New(clientcall.Config{
			Clients: n.clients,
			Tables:  raft.Tables,
			Leader:  router,
			Nodes:   func() []string { return nil },
			Now:     raft.Now,
			Logger:  n.svc.Logger,
		}),
		ClusterID:     func() string { return "c" },
		HasGateways:   func() bool { return n.gateways.Count() > 0 },
		LeaderAddress: func() string { return "" },
		StandbyInUse:  never,
		HoldWrites:    time.Second,
	})
	raft.Watch(func(raftnode.State) { router.StateChanged() })
	raft.Watch(b.StateChanged)
	b.Register(n.server)
	s.t.Cleanup(func() {
		n.svc.Close()
		router.Stop()
		b.Close()
		router.Wait()
	})
	s.nodes.Store(n.address, n)
	return n
}

// elect makes a node the leader of the next term, with all that the former leader has applied. nil elects nobody.
func (s *site) elect(next *testNode) {
	s.term++
	view := remoting.GatewayView{
		ClusterID:   "c",
		Home:        testHome,
		BrokerGroup: testHome,
		Nodes:       map[string][]string{testHome: {s.a.address, s.b.address}},
		Term:        s.term,
		Pipelining:  !s.oldNodes,
	}
	if s.leader != nil {
		s.leader.raft.Follow(s.term, "")
	}
	if next != nil {
		if s.leader != nil {
			for _, entry := range s.leader.raft.Entries()[len(next.raft.Entries()):] {
				next.raft.Apply(entry)
			}
		}
		next.raft.Lead(s.term)
		s.leader, view.Leader = next, next.address
	}
	for _, n := range []*testNode{s.a, s.b} {
		view.Leads = n == next
		n.tell(view)
	}
	time.Sleep(moment)
}

func (n *testNode) silence() {
	n.deaf.Store(true)
	n.mute.Store(true)
}

func (s *site) dialNode(_ context.Context, _, address string) (net.Conn, error) {
	conn, err := testkit.Dial(address)
	n, _ := s.nodes.Load(address)
	return lossyConn{conn, n.(*testNode)}, err
}

type lossyConn struct {
	net.Conn
	to *testNode
}

func (c lossyConn) Write(b []byte) (int, error) {
	for c.to.clogged.Load() {
		time.Sleep(moment)
	}
	if c.to.deaf.Load() {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func (c lossyConn) Read(b []byte) (int, error) {
	for {
		n, err := c.Conn.Read(b)
		if err != nil || !c.to.mute.Load() {
			return n, err
		}
	}
}

// testClient is a connection of a client.
type testClient struct {
	*client.Client
	t *testing.T
}

func dialClient(t *testing.T, address string) testClient {
	c, err := wire.Dial(t.Context(), address)
	must(err)
	t.Cleanup(func() { _ = c.Close() })
	return testClient{c, t}
}

func (s *site) brokerAddress() string { return s.gateway.Status().BrokerGroups[0].Address }

// client returns a client whose session has a link.
func (s *site) client() testClient {
	c := dialClient(s.t, s.brokerAddress())
	c.want(maxOffsetRequest(), remoting.ResponseSuccess)
	return c
}

// begin sends a request, lets it arrive, and returns what waits for its response.
func (c testClient) begin(cmd *remoting.Command) func() *remoting.Command {
	done := make(chan *remoting.Command, 1)
	c.Go(cmd, func(resp *remoting.Command, err error) {
		if err != nil {
			resp = &remoting.Command{Code: -1, Remark: err.Error()}
		}
		done <- resp.Clone()
	})
	time.Sleep(time.Millisecond)
	return func() *remoting.Command {
		select {
		case resp := <-done:
			return resp
		case <-time.After(DefaultClientTimeout - time.Millisecond):
			return &remoting.Command{Code: noResponse}
		}
	}
}

// noResponse is the code of a request that its client has given up.
const noResponse = -2

func (c testClient) want(cmd *remoting.Command, code int32) *remoting.Command {
	c.t.Helper()
	return wire.Want(c.t, c.begin(cmd)(), code)
}

func maxOffsetRequest() *remoting.Command {
	return wire.Request(remoting.RequestGetMaxOffset, nil, "topic", testTopic, "queueId", "0")
}

func sendTo(topic, properties, body string) *remoting.Command {
	return wire.Request(remoting.RequestSendMessage, []byte(body), wire.SendFields(topic, 0, properties)...)
}

func keyed(body string) *remoting.Command { return sendTo(testTopic, "UNIQ_KEY\x01"+body, body) }

func heartbeat(id string) *remoting.Command {
	return wire.Request(remoting.RequestHeartBeat, wire.HeartbeatBody(id, "readers", testTopic))
}

// wantStored checks the bodies in queue 0 of a topic at the leader.
func (s *site) wantStored(topic string, want ...string) {
	s.t.Helper()
	time.Sleep(moment)
	var got []string
	st := s.leader.raft.Store
	for offset := range st.MaxOffset(topic, 0) {
		at, _ := st.PositionAt([]byte(topic), 0, offset)
		rec, release, err := st.RecordAt(at)
		must(err)
		got = append(got, fmt.Sprintf("%.20s", wire.Records(s.t, rec)[0].Body))
		release()
	}
	if !slices.Equal(got, want) {
		s.t.Errorf("stored in %s: %q, want %q", topic, got, want)
	}
}

// farConn is the connection of a client at a chosen address.
type farConn struct {
	net.Conn
	from, to string
}

func (c farConn) RemoteAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.MustParseAddrPort(c.from))
}
func (c farConn) LocalAddr() net.Addr { return net.TCPAddrFromAddrPort(netip.MustParseAddrPort(c.to)) }

// pipeTo connects a client without any buffer in between. The channel gets why the gateway has ended the connection.
func pipeTo(g *Gateway, from string) (net.Conn, <-chan error) {
	near, far := net.Pipe()
	ended := make(chan error, 1)
	g.wg.Go(func() { ended <- g.serve(farConn{far, from, "192.0.2.1:9880"}, g.cluster.home) })
	return near, ended
}
