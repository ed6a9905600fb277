// Package operator answers RaftMQ's own requests, which come from operators (raftmq cluster, raftmq
// node) and from other nodes, and reports this node's status, health and metrics.
//
// An operator's request has a JSON body and a JSON answer. Requests that only the leader can
// execute are forwarded to it. A request that must not be executed is rejected with the reason and
// with what to do instead.
package operator

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"raftmq/commitlog/store"
	"raftmq/fsm"
	"raftmq/fsm/audit"
	"raftmq/fsm/backup"
	"raftmq/fsm/datadir"
	"raftmq/fsm/messaging"
	"raftmq/fsm/metadata"
	"raftmq/fsm/raftnode"
	"raftmq/fsm/retention"
	"raftmq/membership"
	"raftmq/membership/clients"
	"raftmq/membership/peers"
	"raftmq/transport"
	"raftmq/transport/api"
	"raftmq/transport/auth"
	"raftmq/transport/broker"
	"raftmq/transport/leader"
	"raftmq/transport/mqadmin"
	"raftmq/transport/remoting"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// Bounds of operators' requests on the server.
const (
	requestTimeout = 10 * time.Minute // a checksum reads the whole log
	leaderTimeout  = 5 * time.Second  // how long such a request waits for a leader
	gossipTimeout  = 5 * time.Second
	failureTimeout = 25 * time.Second        // how long gossip may take to see that a node has failed
	quorumTimeout  = 1500 * time.Millisecond // several heartbeats
)

// ErrRefused: an operator's request was rejected, with the reason.
var ErrRefused = errors.New("refused")

// Config has the parts of the node that an Operator queries and controls. All fields are required.
type Config struct {
	// Self is the part of this node's status that does not change while it runs.
	Self api.NodeStatus
	// Incarnation tells this node from an earlier one of the same id, whose data is gone.
	Incarnation     string
	BootstrapExpect int
	Joins           bool // the node has addresses to join
	SizeFile        membership.SizeFile
	ScrubRate       int64 // bytes a second, 0 when the scrub is off
	Now             func() time.Time

	DataDir   datadir.Dir
	Raft      *raftnode.Node
	RaftScrub RaftScrub
	FSM       *fsm.FSM
	Snapshots raft.SnapshotStore // as they are on disk
	Store     *store.Store
	LogRanges *LogRanges
	Tables    *metadata.Tables
	CatchUp   *fsm.CatchUp
	Messaging *messaging.Service
	Disk      *retention.Watch
	Marks     *audit.Marks
	Auditor   *audit.Auditor
	Backup    func() backup.Status
	Members   *membership.Membership
	Peers     *peers.Peers
	Clients   *clients.Registry // live clients
	Broker    *broker.Broker
	Leader    *leader.Router
	Home      *leader.Router // reaches the home group's leader
	Admin     *mqadmin.Admin
	Server    *transport.Server
	Standby   *transport.Server // of the standby port
	// StandbyStatus is what the node knows about its standby port.
	StandbyStatus func() *api.StandbyStatus
	Drain         *Drain
	// Silences returns for how long each other broker group has not answered this leader.
	Silences func() map[string]time.Duration

	// CertificateEnds returns the zero time for a node without a certificate, and OmittedSeries the number of series
	// that the last scrape of the metrics left out.
	CertificateEnds func() time.Time
	OmittedSeries   func() int

	// Settings answers remoting.RequestSettings.
	Settings func(context.Context, api.SettingsRequest) (any, error)
	// Advertise changes this node's external address.
	Advertise func(address string) error
	// LeaderAddress returns what routes name for the leader, and AddressWarnings why they leave addresses out.
	LeaderAddress   func() string
	AddressWarnings func() []string
	// NoteLeft records in the data folder that this node has left its cluster.
	NoteLeft func()
	// Rejoin stops the node, so that it sets its data aside and joins again as a new member.
	Rejoin func(how string)
	// Spawn runs f on a goroutine that the node waits for, with a context that ends when the node
	// stops; false when it is stopping.
	Spawn func(f func(ctx context.Context)) bool

	// Diagnostics write this node's files for a bug report, by their names, beside those that the Operator has itself.
	Diagnostics map[string]func(io.Writer) error

	Logger hclog.Logger
}

// RaftScrub verifies the Raft log and the snapshots in the background.
type RaftScrub interface {
	// Begin starts a pass now.
	Begin()
	// Problem describes the damage that was found, or returns "".
	Problem() string
}

// Operator answers the requests of one node.
type Operator struct {
	cfg      Config
	started  time.Time
	left     chan struct{}
	leftOnce sync.Once
}

// New returns an Operator; Register makes a server use it.
func New(cfg Config) *Operator {
	return &Operator{cfg: cfg, started: time.Now(), left: make(chan struct{})}
}

// Left is closed when this node has left its cluster permanently.
func (o *Operator) Left() <-chan struct{} { return o.left }

// RegisterStatus answers only the request for the status, by which a node finds out where an address leads.
func (o *Operator) RegisterStatus(s *transport.Server) {
	s.Handle(remoting.RequestNodeStatus, o.answerStatus)
}

// Register answers RaftMQ's own requests on a server.
func (o *Operator) Register(s *transport.Server) {
	o.cfg.LogRanges.Register(s)
	o.RegisterStatus(s)
	s.Handle(remoting.RequestBackupState, o.answerBackupState)

	onLeader(o, s, remoting.RequestTransferLeadership, o.transfer)
	onLeader(o, s, remoting.RequestRemoveNode, o.removeNode)
	onLeader(o, s, remoting.RequestReadmitNode, o.readmit)
	onLeader(o, s, remoting.RequestMark, o.mark)
	onLeader(o, s, remoting.RequestUpgrade, o.upgrade)
	onLeader(o, s, remoting.RequestListGroups, o.cfg.Admin.ListGroups)
	onLeader(o, s, remoting.RequestListTopics, o.cfg.Admin.ListTopics)
	onLeader(o, s, remoting.RequestListTimers, o.cfg.Admin.ListTimers)
	onLeader(o, s, remoting.RequestListTransactions, o.cfg.Admin.ListTransactions)
	onLeader(o, s, remoting.RequestChangeTransaction, o.cfg.Admin.ChangeTransaction)
	onLeader(o, s, remoting.RequestListQuotas, o.cfg.Admin.ListQuotas)
	on(o.cfg.Home, o, s, remoting.RequestChangeQuotas, o.cfg.Admin.ChangeQuotas)
	onLeader(o, s, remoting.RequestPurgeTopic, o.cfg.Admin.PurgeTopic)
	onLeader(o, s, remoting.RequestPlanPurge, o.cfg.Admin.PlanPurge)
	onLeader(o, s, remoting.RequestPlacement, o.cfg.Admin.Placement)
	onLeader(o, s, remoting.RequestShare, o.cfg.Admin.Share)
	onLeader(o, s, remoting.RequestHoldings, o.cfg.Admin.Holdings)
	onLeader(o, s, remoting.RequestChangeShare, o.cfg.Admin.ChangeShare)
	on(o.cfg.Home, o, s, remoting.RequestRetire, o.cfg.Admin.Retire)
	onLeader(o, s, remoting.RequestCatalog, o.cfg.Admin.Catalog)
	onLeader(o, s, remoting.RequestChangeCatalog, o.cfg.Admin.ChangeCatalog)
	onLeader(o, s, remoting.RequestCheckCatalog, o.cfg.Admin.CheckCatalog)
	onLeader(o, s, remoting.RequestListInFlight, o.cfg.Admin.ListInFlight)
	onLeader(o, s, remoting.RequestReleaseMessages, o.cfg.Admin.ReleaseMessages)
	onLeader(o, s, remoting.RequestDeadLetterMessage, o.cfg.Admin.DeadLetterMessage)
	onLeader(o, s, remoting.RequestListInterventions, o.cfg.Admin.ListInterventions)
	onLeader(o, s, remoting.RequestPlanReset, o.cfg.Admin.PlanReset)
	onLeader(o, s, remoting.RequestResetOffsets, o.cfg.Admin.ResetOffsets)
	onLeader(o, s, remoting.RequestResendDeadLetters, o.cfg.Admin.ResendDeadLetters)
	onLeader(o, s, remoting.RequestSettleDeadLetters, o.cfg.Admin.SettleDeadLetters)

	here(o, s, remoting.RequestSettings, o.cfg.Settings)
	here(o, s, remoting.RequestDrain, o.drain)
	here(o, s, remoting.RequestAdvertise, o.advertise)
	here(o, s, remoting.RequestBackupStart, o.backupStart)
	here(o, s, remoting.RequestSnapshot, o.snapshot)
	here(o, s, remoting.RequestChecksum, o.checksum)
	here(o, s, remoting.RequestProgress, o.progress)
	here(o, s, remoting.RequestRepairLog, o.repairLog)
	here(o, s, remoting.RequestRejoin, o.rejoin)
	here(o, s, remoting.RequestScrub, o.scrub)
	here(o, s, remoting.RequestLeave, o.leave)
	here(o, s, remoting.RequestDiagnostics, o.diagnostics)
}

// request carries out an operator's request whose body is a T.
type request[T any] func(ctx context.Context, req T) (answer any, err error)

// here registers a request that is executed by the node that gets it.
func here[T any](o *Operator, s *transport.Server, code int32, f request[T]) {
	o.handle(s, code, func(ctx context.Context, r transport.Responder, cmd *remoting.Command) {
		reply(ctx, r, cmd, f)
	})
}

// onLeader registers a request that only the leader can execute; other nodes forward it.
func onLeader[T any](o *Operator, s *transport.Server, code int32, f request[T]) {
	on(o.cfg.Leader, o, s, code, f)
}

// on is onLeader for the leader of any broker group.
func on[T any](group *leader.Router, o *Operator, s *transport.Server, code int32, f request[T]) {
	o.handle(s, code, func(ctx context.Context, r transport.Responder, cmd *remoting.Command) {
		resp, err := group.Do(ctx, leaderTimeout, cmd, func(ctx context.Context) bool {
			reply(ctx, r, cmd, f)
			return true
		})
		switch {
		case err != nil:
			r.ReplyError(remoting.ResponseServiceNotAvailable, err.Error())
		case resp != nil:
			r.Reply(resp)
		}
	})
}

// handle runs serve on a goroutine of its own. Its context ends with the connection: a request
// whose caller has given up is not executed later.
func (o *Operator) handle(
	s *transport.Server, code int32,
	serve func(ctx context.Context, r transport.Responder, cmd *remoting.Command),
) {
	s.Handle(code, func(r transport.Responder, cmd *remoting.Command) {
		cmd = cmd.Clone()
		if !o.cfg.Spawn(func(ctx context.Context) {
			ctx, cancel := context.WithTimeout(ctx, requestTimeout)
			defer cancel()
			defer cancelWhen(r.Conn.Done(), cancel)()
			serve(ctx, r, cmd)
		}) {
			r.ReplyError(remoting.ResponseServiceNotAvailable, "this node is stopping")
		}
	})
}

// cancelWhen calls cancel when done is closed, until stop is called.
func cancelWhen(done <-chan struct{}, cancel context.CancelFunc) (stop func()) {
	ended := make(chan struct{})
	go func() {
		select {
		case <-done:
			cancel()
		case <-ended:
		}
	}()
	return func() { close(ended) }
}

// reply carries out a request and answers it.
func reply[T any](ctx context.Context, r transport.Responder, cmd *remoting.Command, f request[T]) {
	body, err := carryOut(auth.For(ctx, cmd), cmd.Body, f)
	if err != nil {
		r.ReplyError(remoting.ResponseSystemError, err.Error())
		return
	}
	r.Reply(&remoting.Command{Code: remoting.ResponseSuccess, Body: body})
}

func carryOut[T any](ctx context.Context, body []byte, f request[T]) ([]byte, error) {
	var req T
	if len(body) > 0 {
		if err := json.Unmarshal(body, &req); err != nil {
			return nil, fmt.Errorf("body of the request: %w", err)
		}
	}
	answer, err := f(ctx, req)
	if err != nil {
		return nil, err
	}
	return json.Marshal(answer)
}
