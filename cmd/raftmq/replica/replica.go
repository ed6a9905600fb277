// Package replica builds, runs and closes this process's replica of a broker group: its store, state machine and Raft
// node, the ports for clients, gossip, and the loops that a leader runs. A Replica is used once. When it fails, package
// node decides whether to open another one. ../node/DESIGN.md describes the life cycle.
package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"raftmq/cmd/raftmq/config"
	"raftmq/commitlog/store"
	"raftmq/fsm"
	"raftmq/fsm/audit"
	"raftmq/fsm/catalog"
	"raftmq/fsm/clusterid"
	"raftmq/fsm/datadir"
	"raftmq/fsm/messaging"
	"raftmq/fsm/metadata"
	"raftmq/fsm/objects"
	"raftmq/fsm/raftnode"
	"raftmq/fsm/tier"
	"raftmq/membership"
	"raftmq/membership/clients"
	"raftmq/membership/peers"
	"raftmq/membership/route"
	"raftmq/transport/auth"
	"raftmq/transport/broker"
	"raftmq/transport/client"
	"raftmq/transport/clientcall"
	"raftmq/transport/consumergroups"
	"raftmq/transport/directory"
	"raftmq/transport/grpc"
	"raftmq/transport/guest"
	"raftmq/transport/history"
	"raftmq/transport/leader"
	"raftmq/transport/namesrv"
	"raftmq/transport/operator"
	"raftmq/transport/operator/resources"
	"raftmq/transport/published"
	"raftmq/transport/raftstream"
	"raftmq/transport/tiering"
	"raftmq/transport/usage"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// ErrDiffers ends a replica whose data the majority contradicts.
var ErrDiffers = errors.New("this node differs from the majority")

// Replica holds the parts and connects them. Each part owns its state.
type Replica struct {
	*lifetime
	cfg      *config.Node
	folder   *datadir.Folder
	instance string // see api.NodeStatus

	// The replicated state.
	store     *store.Store
	tables    *metadata.Tables
	fsm       *fsm.FSM
	catchUp   *fsm.CatchUp
	snapshots raft.SnapshotStore
	stream    *raftstream.Layer
	trans     *raftnode.Transport
	raft      *raftnode.Node
	raftLog   atomic.Pointer[raftnode.Node] // the same, for the store's goroutines, which run before it is open
	started   atomic.Bool                   // Raft has started

	// The other nodes.
	members *membership.Membership
	changed chan struct{} // is signalled when members change
	joined  sync.Once
	peers   *peers.Peers
	calls   *peerClient

	// The other broker groups.
	leaders   *leader.BrokerGroups
	directory *directory.Exchange
	homeKnown sync.Once

	// What faces clients and operators.
	ports       *ports
	addresses   *published.Checker
	guest       *guest.Guest // nil without --register-with
	clients     *clients.Registry
	routes      *route.Router
	gateways    *namesrv.Gateways
	outages     route.Outages
	access      *auth.Access
	users       *catalog.Users
	history     *history.History // nil without the console
	bucket      objects.Target   // nil without --bucket
	source      *tier.Source
	messaging   *messaging.Service
	router      *leader.Router
	clientCalls *clientcall.Calls
	broker      *broker.Broker
	link        *leader.Link // forwards writes from the client port to the leader
	standbyLink *leader.Link // does so for the standby port
	grpc        *grpc.Server
	remote      *leader.Remote // forwards its calls
	drain       operator.Drain
	groups      *consumergroups.Groups
	resources   *resources.Actions
	operator    *operator.Service
	usage       *usage.Reporter
	tiering     *tiering.Reporter

	// What runs in the background.
	leading   leaderLoops
	services  services
	step      stepWatch
	marks     *audit.Marks
	raftScrub *raftScrub
	caughtUp  chan struct{} // See CaughtUp.

	opened []func() error // closes what Open has opened so far, if it fails
}

// Open locks the data folder, binds the ports and builds all parts bottom up. The replica neither takes part in Raft
// nor serves clients until Start. maxConns limits the connections of clients. After an error nothing is left open.
func Open(cfg *config.Node, maxConns int, logger hclog.Logger) (_ *Replica, err error) {
	if err := checkVolume(cfg, logger); err != nil {
		return nil, err
	}
	folder, err := cfg.OpenFolder()
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			_ = folder.Close()
		}
	}()
	if how := folder.Identity().Differs; how != "" {
		return nil, fmt.Errorf("%w: %s", ErrDiffers, how)
	}
	logFolder(folder.Dir, logger)
	r := &Replica{
		lifetime: newLifetime(cfg.Keys.With(context.Background()), logger),
		cfg:      cfg,
		folder:   folder,
		instance: clusterid.Random(8),
		tables:   metadata.New(),
		clients:  clients.NewRegistry(cfg.Now),
		caughtUp: make(chan struct{}),
		changed:  make(chan struct{}, 1),
		calls:    &peerClient{self: cfg.NodeID, keys: cfg.Keys, conns: client.NewCluster(nil)},
	}
	if err := r.openParts(maxConns); err != nil {
		r.end()
		for _, closePart := range slices.Backward(r.opened) {
			err = errors.Join(err, closePart())
		}
		return nil, err
	}
	return r, nil
}

// logFolder tells the operator what needs attention in the data folder.
func logFolder(dir datadir.Dir, logger hclog.Logger) {
	var folders []string
	for _, a := range dir.Aside() {
		folders = append(folders, a.Folder)
	}
	if len(folders) > 0 {
		logger.Info("data that was set aside is still there; remove it when it is not needed any more",
			"folders", folders)
	}
	if dir.IsPublic() {
		logger.Warn("every user of this machine can read the messages in the data folder",
			"repair", "chmod o= "+string(dir))
	}
}

// Start takes part in Raft, and serves clients as soon as the replica has caught up. Call Shutdown even if it fails.
func (r *Replica) Start() error {
	r.raft.OnState(r.stateChanged)
	r.watchMembers()
	r.ports.gate.leader(false)
	if err := r.raft.Start(); err != nil { // It restores the latest snapshot.
		select {
		case cause := <-r.Failed():
			return cause
		default:
			return err
		}
	}
	r.started.Store(true)
	if err := r.checkTwin(); err != nil {
		return err
	}
	if r.cfg.NeverVote {
		r.watchVote() // before the ports are served
		r.every(watchVoteEvery, r.watchVote)
	}
	r.run(func(ctx context.Context) {
		if r.catchUpWithLeader(ctx) {
			r.checkAccessLevel()
			r.logOverrides()
			close(r.caughtUp)
			// From now on the Raft log of a node that has rejoined must reach what its store holds.
			r.note("that the node has joined again", func(id *datadir.Identity) { id.Rejoined = "" })
			r.raftScrub.loop(ctx)
		}
	})
	r.ports.announceExternal() // before the ports are served
	r.run(r.ports.serve)
	r.run(r.watchAddresses)
	r.run(r.guest.Run)
	r.run(r.gateways.Run)
	r.run(r.ports.runStandby)
	r.run(r.watchStep)
	r.run(r.services.retention.Watch.Run)
	if r.history != nil {
		r.run(r.history.Run)
	}
	r.every(checkDisksEvery, func() { r.peers.CheckDisks(!r.store.Flags().Writeable()) })
	r.every(measureQueuesEvery, func() { r.store.MeasureQueues(r.ctx) })
	r.every(findGroupsEvery, r.findOtherGroups)
	r.every(route.ObserveEvery, r.watchOutages)
	r.every(directory.HearQuotasEvery, func() { r.directory.HearQuotas(r.ctx) })
	r.every(greetEvery, r.greetNonvoters)
	r.every(checkClocksEvery, r.peers.CheckClocks)
	if len(r.cfg.Join) > 0 {
		r.members.KeepJoining(r.cfg.Join)
	}
	if !r.raft.HasState() {
		r.run(r.bootstrap)
	}
	return nil
}

// Drain prepares a stop that clients do not notice, for as long as ctx allows.
func (r *Replica) Drain(ctx context.Context) {
	if r.grpc.HasClients() {
		awaitBalancers(ctx, r.logger)
	}
	r.operator.DrainToStop(r.cfg.Keys.With(ctx))
}

// awaitBalancers waits for balancerTime, unless that would take much of the time that ctx leaves for the drain.
func awaitBalancers(ctx context.Context, logger hclog.Logger) {
	if end, ok := ctx.Deadline(); ok && time.Until(end) <= 5*balancerTime {
		return
	}
	select {
	case <-ctx.Done():
	case <-time.After(balancerTime):
		logger.Info("gRPC clients were kept until load balancers send no new connections here", "for", balancerTime)
	}
}

// balancerTime is how long Kubernetes may go on sending connections to a pod that it has told to stop. A gRPC client
// that is sent away and lands at the same node fails its calls for a second.
const balancerTime = 3 * time.Second

// Shutdown ends the loops that change the cluster and transfers leadership. It then answers parked pulls and closes the
// connections of clients, those of peers, the store when nothing can write to it any more, and gossip. Stopping is not
// leaving: the node keeps its place in the Raft configuration.
func (r *Replica) Shutdown(ctx context.Context) error {
	r.cancel()
	r.leading.stop()
	r.leading.wg.Wait()
	r.end()
	if err := r.operator.HandOver(r.cfg.Keys.With(ctx)); err != nil && !r.peers.Alone() {
		r.logger.Warn("could not transfer leadership, the followers will elect a leader", "error", err)
	}
	r.messaging.Transactions.DrainCommits(ctx)
	defer r.messaging.Transactions.ReportWaitingCommits()
	r.ports.gate.stop()
	r.grpc.Close()
	r.messaging.Close()
	r.source.Stop()
	r.leaders.Stop()
	r.broker.Close()
	r.leaders.Wait()
	return errors.Join(r.ports.shutdown(ctx), r.catchUp.Close(), r.raft.Close(), r.trans.Close(), r.stream.Close(),
		r.calls.conns.Close(), r.link.Close(), r.standbyLink.Close(), r.leaders.Close(), r.store.Close(),
		r.members.Close(), r.folder.Close())
}

// CaughtUp is closed when the replica has caught up with a leader for the first time. If its settings contradict the
// cluster's state, Failed has that error by then.
func (r *Replica) CaughtUp() <-chan struct{} { return r.caughtUp }

// Left is closed when the node has left its cluster permanently.
func (r *Replica) Left() <-chan struct{} { return r.operator.Left() }

// Access returns the replica's access control, whose users sign in to the console.
func (r *Replica) Access() *auth.Access { return r.access }

// KnowsLeader reports whether the replica knows a leader now.
func (r *Replica) KnowsLeader() bool { return r.raft.State().LeaderID != "" }

// note changes node.json, and ends the replica if that fails.
func (r *Replica) note(what string, change func(*datadir.Identity)) bool {
	err := r.folder.Change(change)
	if err != nil {
		r.fail(fmt.Errorf("record %s: %w", what, err))
	}
	return err == nil
}

// noteLeft keeps a node that has left its cluster out of it when an orchestrator, which passes the size file, starts
// the process again. A node that an operator starts again joins again.
func (r *Replica) noteLeft() {
	if r.cfg.ClusterSizeFile != "" {
		r.note("that the node has left", func(id *datadir.Identity) { id.Left = id.Incarnation })
	}
}

// differs ends a replica that a majority contradicts. It serves no client from now on, and a note in its folder keeps
// it so through restarts until the data is set aside.
func (r *Replica) differs(how string) {
	r.ports.gate.close()
	if err := r.folder.Change(func(id *datadir.Identity) { id.Differs = how }); err != nil {
		r.logger.Error("could not note in the data folder that this node differs", "error", err)
	}
	r.fail(fmt.Errorf("%w: %s", ErrDiffers, how))
}
