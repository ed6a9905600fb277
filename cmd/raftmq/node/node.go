// Package node builds, runs and closes a server: its broker group (store, state machine, Raft, broker)
// and what a process has once (gossip, routes, the HTTP page). Run is one process's life, over the
// failures of its disk; Restore and Recover make a stopped node's folder ready. A Config that gets here
// is complete and consistent: package main reads and checks it.
package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"raftmq/commitlog/store"
	"raftmq/fsm"
	"raftmq/fsm/audit"
	"raftmq/fsm/delay"
	"raftmq/fsm/metadata"
	"raftmq/fsm/raftnode"
	"raftmq/fsm/retention"
	"raftmq/fsm/transaction"
	"raftmq/membership"
	"raftmq/membership/clients"
	"raftmq/membership/route"
	"raftmq/transport"
	"raftmq/transport/auth"
	"raftmq/transport/broker"
	"raftmq/transport/client"
	"raftmq/transport/console"
	"raftmq/transport/leader"
	"raftmq/transport/metrics"
	"raftmq/transport/namesrv"
	"raftmq/transport/operator"
	"raftmq/transport/raftstream"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// node is one RocketMQ broker of a Raft group, and a name server.
//
// Start order: the folder's lock and identity (refuse the wrong folder before touching it), client port
// (find a port in use early), the parts bottom up (openParts), gossip (it tells others that this folder has data, so
// it needs Raft's stores open), the HTTP page, Raft and the client port, and last the loops that
// change the cluster (bootstrap, reconcile). Stop order is the reverse; see Shutdown.
type node struct {
	cfg    *Config
	logger hclog.Logger
	id     *identity // as it was at start
	folder folderIdentity
	lock   *store.Lock // of the store's folder, until the store has it

	store     *store.Store
	tables    *metadata.Tables
	fsm       *fsm.FSM
	catchUp   *fsm.CatchUp
	stream    *raftstream.Layer
	trans     *raft.NetworkTransport
	raft      *raftnode.Node
	raftLog   atomic.Pointer[raftnode.Node] // as raft, for goroutines that run before it is open
	snapshots raft.SnapshotStore            // as they are on disk: their heads

	groups        *clients.Registry // clients that are connected
	access        *auth.Access
	broker        *broker.Broker
	server        *transport.Server
	standbyServer *transport.Server // of the standby port
	standby       standbyState
	peers         *client.Cluster // connections to other nodes' client ports
	link          *leader.Link
	standbyLink   *leader.Link // the same for the standby port
	drain         operator.Drain
	gate          partitionGate

	delay        *delay.Deliverer
	transactions *transaction.Service
	retention    *retention.Loop

	members    *membership.Membership
	changed    chan struct{} // members changed
	routes     *route.Router
	marks      *audit.Marks
	auditor    *audit.Auditor
	operator   *operator.Operator
	raftHealth raftHealth
	http       *metrics.Server
	console    *console.Console // nil if it is off

	opened    []func() error // closes what was opened, while openParts runs
	open      bool           // openParts has succeeded
	started   atomic.Bool    // Raft has started
	caught    atomic.Bool    // see caughtUp
	joined    sync.Once      // joinedCluster
	peersFull atomic.Bool    // so many other voters' disks are full that no majority could store a message
	// clockError is how far a store time may be off, in nanoseconds; see the function
	clockError atomic.Int64
	step       stepWatch

	left      chan struct{} // closed when this node has left its cluster for good
	leftOnce  sync.Once
	fatal     chan error
	fatalOnce sync.Once
	ctx       context.Context
	cancel    context.CancelFunc
	spawning  sync.Mutex // a goroutine starts before Shutdown waits, or not at all
	wg        sync.WaitGroup
	leading   leaderLoops
	stopOnce  sync.Once
	stopErr   error
}

// startNode builds and starts everything, or returns an error with nothing left running.
func startNode(cfg Config, logger hclog.Logger) (*node, error) {
	n := &node{
		cfg:        &cfg,
		logger:     logger,
		tables:     metadata.New(),
		groups:     clients.NewRegistry(cfg.Now),
		left:       make(chan struct{}),
		fatal:      make(chan error, 1),
		changed:    make(chan struct{}, 1),
		raftHealth: raftHealth{wake: make(chan struct{}, 1)},
	}
	n.ctx, n.cancel = context.WithCancel(cfg.secure.with(context.Background()))
	if err := n.start(); err != nil {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		_ = n.Shutdown(ctx)
		return nil, err
	}
	return n, nil
}

func (n *node) start() (err error) {
	defer func() { _ = n.lock.Close() }()
	if err := n.openFolder(); err != nil {
		return err
	}
	n.folder.open(n.id, n.cfg.DataDir)
	logAside(n.cfg.DataDir, n.logger)
	ports, err := listenClients(n.cfg)
	if err != nil {
		return err
	}
	if err := n.startParts(); err != nil {
		ports.close()
		return err
	}
	n.spawn(func() {
		n.catchUpWithLeader()
		n.checkAccessLevel()
		n.rejoined()
		n.scrubRaft()
	})
	n.spawn(func() { n.serve(ports) })
	n.spawn(n.listenIfFree)
	n.spawn(n.runStandby)
	n.spawn(n.watchDisks)
	n.spawn(n.watchClocks)
	n.spawn(n.watchStep)
	n.http.Serve()
	if len(n.cfg.Join) > 0 {
		n.members.KeepJoining(n.cfg.Join)
	}
	if !n.raft.HasState() {
		n.spawn(n.bootstrap)
	}
	return nil
}

// startParts returns when this node takes part in Raft. It does not serve clients yet.
func (n *node) startParts() (err error) {
	if err := n.openParts(); err != nil {
		return err
	}
	n.marks = audit.NewMarks(n.store)
	n.auditor = n.newAuditor()
	if err := n.openGossip(); err != nil {
		return err
	}
	n.routes = route.New(route.Config{Groups: []route.Group{n.routeGroup()}, Gossip: n.members.Members})
	namesrv.New(namesrv.Config{
		Routes:         n.routes,
		KV:             n.tables,
		Propose:        n.propose,
		Leader:         n.broker.Leader(),
		Spawn:          n.spawn,
		Closing:        n.ctx.Done(),
		RetryQueues:    n.broker.RetryQueues,
		WithoutBrokers: n.broker.RetryRouteWithoutBrokers,
		WithReplicas:   n.broker.RouteWithReplicas,
		LeaderAddress:  n.cfg.LeaderAddress,
		Properties:     n.properties,
		Sees:           n.access.Sees,
		Logger:         n.logger,
	}).Register(n.server)
	users := &auth.Requests{
		Access:     n.access,
		Leader:     n.broker.Leader(),
		Propose:    n.proposeJSON,
		BrokerName: n.cfg.BrokerName,
		ClientAddr: n.cfg.ClientAdvertise,
	}
	users.Register(n.server)
	users.Register(n.standbyServer)
	n.operator = n.newOperator()
	n.operator.Register(n.server)
	n.completeAccess()
	n.http, err = metrics.New(metrics.Config{
		Listen:  n.cfg.HTTPAddress,
		Metrics: slices.Concat(n.operator.Metrics(), n.cfg.securityMetrics(), n.accessMetrics()),
		Text:    n.newUsage().Append,
		Status:  func() any { return n.operator.Status() },
		Live:    n.live,
		Ready:   n.operator.Ready,
		Leader:  n.operator.Leading,
		TLS:     n.cfg.secure.httpPort(),
		Access:  n.cfg.secure.access(),
		Console: n.openConsole(),
		Logger:  n.logger.Named("http"),
	})
	if err != nil {
		return fmt.Errorf("--http-address %s: %w", n.cfg.HTTPAddress, err)
	}
	n.raft.OnState(n.stateChanged)
	n.gate.leader(false)
	if err := n.raft.Start(); err != nil { // it restores the latest snapshot
		return err
	}
	n.started.Store(true)
	return nil
}

// Fatal delivers the error that this node must stop for.
func (n *node) Fatal() <-chan error { return n.fatal }

func (n *node) die(err error) {
	n.fatalOnce.Do(func() {
		n.logger.Error("fatal, this node stops", "error", err)
		n.fatal <- err
	})
}

// Shutdown stops everything: loops that change the cluster first, then the parts, then what tells
// others about this node. Stopping is not leaving: the node keeps its place in the Raft configuration.
func (n *node) Shutdown(ctx context.Context) error {
	n.stopOnce.Do(func() {
		n.spawning.Lock()
		n.cancel()
		n.spawning.Unlock()
		n.leading.stop()
		n.leading.wg.Wait()
		n.wg.Wait()
		var errs []error
		if n.open {
			errs = append(errs, n.closeParts(ctx))
		}
		if n.http != nil {
			errs = append(errs, n.http.Close())
		}
		if n.console != nil {
			errs = append(errs, n.console.Close())
		}
		if n.members != nil {
			errs = append(errs, n.members.Close())
		}
		n.stopErr = errors.Join(errs...)
	})
	return n.stopErr
}

// closeParts hands leadership over first, then closes connections of clients (parked pulls are answered
// before), then those of peers, and the store last, when nothing can write to it any more.
func (n *node) closeParts(ctx context.Context) error {
	if err := n.raft.TransferLeadership(); err != nil && n.hasPeers() {
		n.logger.Warn("could not transfer leadership, the followers will elect a leader", "error", err)
	}
	n.gate.stop()
	n.broker.Close()
	return errors.Join(n.server.Shutdown(ctx), n.standbyServer.Shutdown(ctx), n.catchUp.Close(), n.raft.Close(),
		n.trans.Close(), n.stream.Close(),
		n.peers.Close(), n.link.Close(), n.standbyLink.Close(), n.store.Close())
}

// spawn runs f in a goroutine that Shutdown waits for; false when that has begun.
func (n *node) spawn(f func()) bool {
	n.spawning.Lock()
	defer n.spawning.Unlock()
	if n.ctx.Err() != nil {
		return false
	}
	n.wg.Go(f)
	return true
}

// Left is closed when this node has left its cluster for good: the process has nothing left to do.
func (n *node) Left() <-chan struct{} { return n.left }

func (n *node) live() error {
	select {
	case <-n.ctx.Done():
		return errors.New("stopping")
	default:
		return nil
	}
}
