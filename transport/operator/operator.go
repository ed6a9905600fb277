// Package operator is the server of RaftMQ's own requests, which package api declares. It brings each request to the
// node that must serve it, and carries out the operations on nodes: membership, leadership, drains, upgrades, backups
// and repairs. It also reports this node's status, health and metrics. The operations on topics, consumer groups and
// messages are in package operator/resources.
//
// RocketMQ's administration requests are served by package mqadmin. Package adminclient is the client of both.
//
// A request that must not be carried out is refused with the reason, and with what to do instead.
package operator

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"raftmq/commitlog/store"
	"raftmq/fsm"
	"raftmq/fsm/audit"
	"raftmq/fsm/backup"
	"raftmq/fsm/command"
	"raftmq/fsm/datadir"
	"raftmq/fsm/messaging"
	"raftmq/fsm/metadata"
	"raftmq/fsm/raftnode"
	"raftmq/fsm/retention"
	"raftmq/fsm/tier"
	"raftmq/membership"
	"raftmq/membership/clients"
	"raftmq/membership/peers"
	"raftmq/transport"
	"raftmq/transport/api"
	"raftmq/transport/broker"
	"raftmq/transport/guest"
	"raftmq/transport/leader"
	"raftmq/transport/operator/resources"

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

// Config has the parts of the node that a Service queries and controls. All fields are required.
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
	Resources *resources.Actions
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
	// SecurityRefused reports whether the node cannot use the present files of its security folder.
	SecurityRefused func() bool

	// Settings serves api.GetSettings.
	Settings func(context.Context, api.SettingsRequest) (api.SettingsAnswer, error)
	// AddTiering is tiering.Reporter.AddStatus.
	AddTiering func(*api.NodeStatus)
	// ReadTierIndex serves api.ReadTierIndex.
	ReadTierIndex func(context.Context, command.TieredSegment) (api.Empty, error)
	// TierVerifier checks the objects of tiered storage.
	TierVerifier *tier.Verifier
	// TierSweeper deletes these objects. It is nil without a bucket.
	TierSweeper *tier.Sweeper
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

	// Diagnostics write this node's files for a bug report, by their names, beside those that the Service has itself.
	Diagnostics map[string]func(io.Writer) error

	Logger hclog.Logger
	// Guest is nil unless the node registers with RocketMQ's name servers.
	Guest *guest.Guest
}

// RaftScrub verifies the Raft log and the snapshots in the background.
type RaftScrub interface {
	// Begin starts a pass now.
	Begin()
	// Problem describes the damage that was found, or returns "".
	Problem() string
}

// Service serves RaftMQ's own requests on one node.
type Service struct {
	cfg      Config
	started  time.Time
	left     chan struct{}
	leftOnce sync.Once
}

// New returns a Service; Register makes a server use it.
func New(cfg Config) *Service {
	return &Service{cfg: cfg, started: time.Now(), left: make(chan struct{})}
}

// Left is closed when this node has left its cluster permanently.
func (o *Service) Left() <-chan struct{} { return o.left }

// RegisterStatus answers only the request for the status, by which a node finds out where an address leads.
func (o *Service) RegisterStatus(s *transport.Server) {
	s.Handle(api.GetStatus.Code, o.answerStatus)
}

// Register answers RaftMQ's own requests on a server.
func (o *Service) Register(s *transport.Server) {
	o.cfg.LogRanges.Register(s)
	o.RegisterStatus(s)
	o.Serve(s, o.cfg.Resources.Handlers()...)
	o.Serve(s,
		api.TransferLeadership.Handler(o.transferAndForward),
		api.RemoveNode.Handler(o.removeNode),
		api.ReadmitNode.Handler(o.readmit),
		api.Mark.Handler(o.mark),
		api.Upgrade.Handler(o.upgrade),
		api.GetSettings.Handler(o.cfg.Settings),
		api.Drain.Handler(o.drain),
		api.Advertise.Handler(o.advertise),
		api.StartBackup.Handler(o.backupStart),
		api.TakeSnapshot.Handler(o.snapshot),
		api.GetChecksum.Handler(o.checksum),
		api.GetProgress.Handler(o.progress),
		api.RepairLog.Handler(o.repairLog),
		api.ReadTierIndex.Handler(o.cfg.ReadTierIndex),
		api.Rejoin.Handler(o.rejoin),
		api.Scrub.Handler(o.scrub),
		api.EndRollback.Handler(o.endRollback),
		api.VerifyTier.Handler(o.verifyTier),
		api.AcceptTierLoss.Handler(o.acceptTierLoss),
		api.ResumeSweep.Handler(o.resumeSweep),
		api.Leave.Handler(o.leave),
		api.GetDiagnostics.Handler(o.diagnostics),
		api.GetBackupState.Handler(o.backupState),
	)
}
