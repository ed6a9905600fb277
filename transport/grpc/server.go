// Package grpc serves RocketMQ 5's gRPC protocol (apache.rocketmq.v2.MessagingService) on the client port. It checks a
// call, has the leader run it with fsm/messaging, and translates the result. DESIGN.md gives the reasons.
//
// Every node takes every call. No call depends on an earlier one having reached the same node, or on the client's
// settings. A node that does not know the answer holds the call until a leader does (Never-Guess).
package grpc

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"raftmq/commitlog/throttle"
	"raftmq/fsm/messaging"
	"raftmq/fsm/metadata"
	"raftmq/membership/clients"
	"raftmq/transport"
	"raftmq/transport/auth"
	"raftmq/transport/guest"
	"raftmq/transport/leader"

	"github.com/hashicorp/go-hclog"
	grpcgo "google.golang.org/grpc"
	"google.golang.org/grpc/keepalive"
)

const (
	// maxRequestBytes bounds a send. With its caller it fits a frame to the leader. maxOtherBytes bounds all other
	// requests, parts of which come back in their answers.
	maxRequestBytes = 15 << 20
	maxOtherBytes   = 1 << 20
	maxHeaderBytes  = 16 << 10
	// maxCalls is how many calls a connection may have open. A client queues further ones.
	maxCalls = 4096
	// The windows of HTTP/2 are fixed, so that a call which is not read holds at most callWindow bytes.
	callWindow       = 256 << 10
	connectionWindow = 8 << 20
	// callWorkers keep their grown stacks from call to call. Further calls get goroutines of their own.
	callWorkers = 128
	// minPingPause is far below the 60 s of the C++ client, which pings most often.
	minPingPause = 5 * time.Second

	// leaveNotice is the time between the notice that sends clients to other nodes and the end of their waiting calls,
	// so that they do not repeat those calls here. Calls that are under way get lastAnswers more.
	leaveNotice = 100 * time.Millisecond
	lastAnswers = 2 * time.Second
	// lookInterval is how often the server looks whether the node drains or the leader has changed.
	lookInterval = 200 * time.Millisecond
)

// Config of New. All fields are required.
type Config struct {
	Messaging *messaging.Service
	Raft      leader.Raft
	Tables    *metadata.Tables // only read
	// RecordAt is queues.Source.RecordAt.
	RecordAt func(phyOffset int64) (rec []byte, release func(), err error)
	// Remote reaches the leader of this node's broker group, and RemoteOf that of another.
	Remote   *leader.Remote
	RemoteOf func(brokerGroup string) *leader.Remote
	// LeaderOf returns the term of another group's last known leader, and whether that node is known to lead and live.
	LeaderOf func(brokerGroup string) (term uint64, leads bool)
	// Home names the home group. It is the only broker that clients see.
	Home      string
	Clients   *clients.Registry
	Access    *auth.Access
	Checks    Checks
	Evictions Evictions
	// Draining reports whether the node is about to be stopped.
	Draining func() bool
	// OnUse is called for each connection and each forwarded call.
	OnUse func()
	// Language returns clients.Client.Language for a name such as JAVA.
	Language func(name string) uint8
	// ReceiveMemory bounds the bytes of large answers to receives, until they are written.
	ReceiveMemory int64
	Logger        hclog.Logger
	// Guest is nil unless the node registers with RocketMQ's name servers.
	Guest *guest.Guest
}

// Server serves gRPC on the connections that it is given. It has no goroutine before the first one.
type Server struct {
	cfg       Config
	messaging *messaging.Service
	logger    hclog.Logger
	counters  counters
	logs      struct{ panics, failed, compressed, tooLarge throttle.Throttle }

	waitingForMemory atomic.Int64 // calls
	// A receive that has its records may wait for memory to decompress them, so each step has its own half.
	recordMemory, plainMemory *transport.Memory

	table       sessionTable
	present     presenceTable // while this node leads
	groups      sync.Map      // name → *brokerGroup, in a cluster with several
	bursts      bursts
	evictions   pendingEvictions
	lastBatches lastBatches
	// stalledAfter is leader.StalledAfter, except in tests that a busy machine must not reorder.
	stalledAfter time.Duration

	running context.Context // ends with Close
	stop    context.CancelFunc

	mu          sync.Mutex // guards what follows
	renews      bool       // from the first connection on
	current     *generation
	connections map[*connection]struct{}

	wg sync.WaitGroup // generations, and what they start
}

// generation is a gRPC server from its first connection until the node sends its clients away. The library's server
// cannot serve again after it has stopped, but a node can: a drain can be cancelled.
type generation struct {
	server   *grpcgo.Server
	listener *listener
	// leaving ends when calls that wait must end.
	leaving       context.Context
	leave         context.CancelFunc
	shareWatchers shareWatchers
}

// New returns a Server. Close must follow.
func New(cfg Config) *Server {
	s := &Server{
		cfg:          cfg,
		messaging:    cfg.Messaging,
		logger:       cfg.Logger.Named("grpc"),
		counters:     counters{calls: make([]callCounters, len(calls))},
		connections:  map[*connection]struct{}{},
		stalledAfter: leader.StalledAfter,
		table:        sessionTable{all: map[clientKey]*session{}},
		present:      presenceTable{byUser: map[string]map[string]*presence{}},

		recordMemory: transport.NewMemory(cfg.ReceiveMemory / 2),
		plainMemory:  transport.NewMemory(cfg.ReceiveMemory / 2),
	}
	s.running, s.stop = context.WithCancel(context.Background())
	cfg.Evictions.OnEvictions(s.tellEvicted)
	s.messaging.Lite.OnEviction(s.evicted)
	return s
}

// Register makes the server of the client port run the calls that other nodes forward.
func (s *Server) Register(port *transport.Server) { s.cfg.Remote.Register(port, s.serveForwarded) }

// Serve is transport.Config.HTTP2. A node that drains or stops returns at once, so the client tries its next address.
func (s *Server) Serve(conn *transport.Conn, stream net.Conn) {
	s.cfg.OnUse()
	c := s.open(conn, stream)
	if c == nil {
		return
	}
	if c.generation.listener.offer(c) {
		<-conn.Done()
	}
	c.ended()
	s.mu.Lock()
	delete(s.connections, c)
	s.mu.Unlock()
}

// HasClients reports whether any client is connected.
func (s *Server) HasClients() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.connections) > 0
}

func (s *Server) open(conn *transport.Conn, stream net.Conn) *connection {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.running.Err() != nil || s.cfg.Draining() {
		return nil
	}
	if s.current == nil {
		s.current = s.newGeneration()
	}
	if !s.renews { // it outlasts a drain, since the consumers go on at other nodes
		s.renews = true
		s.wg.Go(func() { s.renewUntil(s.running) })
	}
	c := newConnection(s, s.current, conn, stream)
	s.connections[c] = struct{}{}
	return c
}

func (s *Server) newGeneration() *generation {
	g := &generation{
		server: grpcgo.NewServer(
			grpcgo.MaxHeaderListSize(maxHeaderBytes),
			grpcgo.MaxConcurrentStreams(maxCalls),
			grpcgo.StaticStreamWindowSize(callWindow),
			grpcgo.StaticConnWindowSize(connectionWindow),
			grpcgo.NumStreamWorkers(callWorkers),
			grpcgo.WaitForHandlers(true),
			grpcgo.ForceServerCodecV2(newAnswerCodec()),
			grpcgo.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{
				MinTime:             minPingPause,
				PermitWithoutStream: true,
			}),
		),
		listener:      newListener(),
		shareWatchers: shareWatchers{all: map[take]*shareWatcher{}},
	}
	g.leaving, g.leave = context.WithCancel(context.Background())
	g.server.RegisterService(s.service(), nil)
	s.wg.Go(func() {
		_ = g.server.Serve(g.listener) // it ends with the listener, which has no other error
	})
	s.wg.Go(func() {
		s.watch(g)
		s.retire(g)
	})
	return g
}

// routesVersion changes whenever a topic's shares do.
type routesVersion struct {
	others *metadata.Directory
	own    uint64
}

// watch returns when the node must send its clients away. Until then it tells each new leader about the consumers, and
// each broker group that gets one of their topics.
func (s *Server) watch(g *generation) {
	tick := time.NewTicker(lookInterval)
	defer tick.Stop()
	term := s.cfg.Raft.State().Term
	var routes routesVersion
	for {
		select {
		case <-s.running.Done():
			return
		case <-tick.C:
		}
		if s.cfg.Draining() {
			s.logger.Info("this node drains, so gRPC clients are sent to other nodes")
			return
		}
		if state := s.cfg.Raft.State(); state.LeaderID != "" && state.Term != term {
			term = state.Term
			s.wg.Go(func() { s.announceAll(g.leaving, func(*session) bool { return true }) })
		}
		if !s.several() {
			continue
		}
		elected := s.lookAtGroups(g.leaving)
		now := routesVersion{s.cfg.Tables.Directory(), s.cfg.Tables.ListingVersion()}
		if len(elected) > 0 || now != routes {
			routes = now
			s.wg.Go(func() { s.announceAll(g.leaving, func(one *session) bool { return one.unknownIn(elected) }) })
		}
	}
}

// retire closes the connections of a generation. Calls that are under way get their answers first.
func (s *Server) retire(g *generation) {
	s.mu.Lock()
	s.current = nil
	s.mu.Unlock()
	notice := time.AfterFunc(leaveNotice, g.leave)
	late := time.AfterFunc(leaveNotice+lastAnswers, func() {
		for _, c := range s.openConnections() {
			if c.generation == g {
				c.conn.Abort()
			}
		}
	})
	g.server.GracefulStop()
	notice.Stop()
	late.Stop()
	g.leave()
}

func (s *Server) openConnections() []*connection {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := make([]*connection, 0, len(s.connections))
	for c := range s.connections {
		all = append(all, c)
	}
	return all
}

// Close sends the clients to other nodes, and returns when their connections have ended, after about two seconds at
// the latest. Call it while the node can still reach a leader, so that calls under way succeed.
func (s *Server) Close() {
	s.mu.Lock()
	s.stop()
	s.mu.Unlock()
	s.wg.Wait()
}
