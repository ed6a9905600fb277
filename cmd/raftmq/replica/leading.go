package replica

import (
	"context"
	"sync"
	"time"

	"raftmq/cmd/raftmq/config"
	"raftmq/fsm/audit"
	"raftmq/fsm/backup"
	"raftmq/fsm/command"
	"raftmq/fsm/delay"
	"raftmq/fsm/raftnode"
	"raftmq/fsm/retention"
	"raftmq/fsm/tier"
	"raftmq/fsm/transaction"
	"raftmq/membership"
	"raftmq/transport/operator"
)

// services are the parts whose loops only a leader runs. newServices makes them, and startLeading lists their loops.
type services struct {
	delay        *delay.Deliverer
	transactions *transaction.Service
	retention    *retention.Loop
	topics       *retention.Topics
	auditor      *audit.Auditor
	tierVerifier *tier.Verifier
	tierSweeper  *tier.Sweeper      // nil without --bucket
	backup       *backup.Continuous // nil without --bucket
}

func (r *Replica) newServices() {
	cfg := r.cfg
	inStep := func() bool { return r.step.inStep(time.Now()) }
	r.services.delay = delay.New(delay.Config{
		Store:      r.source,
		Tables:     r.tables,
		Levels:     cfg.DelayLevels(),
		InStep:     inStep,
		ClockError: r.peers.ClockError,
		Now:        cfg.Now,
		Logger:     r.logger,
		Proposer:   r.messaging,
	})
	r.services.transactions = transaction.New(transaction.Config{
		Store:      r.source,
		Tables:     r.tables,
		Checker:    r.clientCalls,
		Proposer:   r.messaging,
		Room:       r.room,
		Current:    func() transaction.Limits { return r.running().Transactions() },
		InStep:     inStep,
		ClockError: r.peers.WorstClockError,
		Now:        cfg.Now,
		Logger:     r.logger,
	})
	unread := &retention.Counter{Queues: r.messaging.Queues, Tables: r.tables, Reads: r.clients.Reads}
	unread.Foreign = r.messaging.Retries.Foreign
	unread.Lite = r.messaging.Lite
	unread.Retries = r.messaging.Retries.Each
	ages := &retention.Ages{Log: r.store, Now: r.messaging.Now, InStep: inStep, ClockError: r.peers.WorstClockError}
	ages.Tier = r.tables.Tier
	r.services.topics = &retention.Topics{
		Store:    r.store,
		Counter:  unread,
		Ages:     ages,
		Reserved: func() time.Duration { return r.running().FileReservedTime },
		Commit:   r.messaging.Commit,
		Now:      r.messaging.Now,
		Logger:   r.logger.Named("retention"),
	}
	r.services.retention = retention.New(retention.Config{
		Store:     r.store,
		Tables:    r.tables,
		Unread:    unread.Unread,
		Ages:      ages,
		Topics:    r.services.topics,
		CaughtUp:  r.peers.CaughtUp,
		Describe:  func(o *retention.Outlook) string { return operator.DiskOutlook(o).Problem() },
		Commit:    r.messaging.Commit,
		Interval:  cfg.CleanResourceInterval,
		Current:   func() retention.Limits { return r.running().Retention() },
		Spare:     r.newSpareVoter(),
		PeersFull: r.peers.DisksFull,
		Holders:   []retention.Holder{{Name: "waiting timer messages", Save: r.messaging.Timers.Keep}},
		Offload:   r.newOffloader().Offload,
		Now:       cfg.Now,
		Logger:    r.logger,

		GiveUpTransactions: r.services.transactions.GiveUpBelow,
	})
	r.services.auditor = r.newAuditor()
	r.services.tierVerifier = r.newTierVerifier()
	r.services.tierSweeper = r.newTierSweeper()
}

// running returns the configuration with the settings that were changed while the cluster runs.
func (r *Replica) running() *config.Node {
	return r.cfg.Settings.Running(r.cfg, r.tables.ChangedSettings())
}

// stateChanged publishes at once who leads, and runs the leader's loops while this node is a ready leader.
func (r *Replica) stateChanged(s raftnode.State) {
	r.ports.gate.leader(s.LeaderID != "")
	r.drain.StateChanged(s)
	r.link.LeaderChanged()
	r.standbyLink.LeaderChanged()
	r.messaging.StateChanged(s)
	r.router.StateChanged()
	r.broker.StateChanged(s)
	r.grpc.StateChanged(s)
	r.routes.LeaderChanged()
	r.gateways.Changed()
	r.guest.RoleChanged()
	admitted := r.admitted()
	r.announce("leadership", func(t *membership.Tags) {
		if t.LeaderTerm = 0; s.Role == raftnode.Leader && admitted {
			t.LeaderTerm = s.Term
		}
		t.HasData = t.HasData || s.LeaderID != ""
	})
	if s.Ready {
		r.startLeading()
	} else {
		r.leading.stop()
	}
}

// admitted reports whether this broker group belongs to its cluster. Before that it may be a restored copy of a broker
// group that runs, whose routes it must not take.
func (r *Replica) admitted() bool { return r.cfg.FurtherTo() == "" || r.tables.Directory().Joined }

// startLeading starts the leader's loops, unless they run.
func (r *Replica) startLeading() {
	reconciler := membership.Reconciler{
		Self:        r.members.Self().Tags,
		Members:     r.members.Members,
		Voters:      operator.Voters{Raft: r.raft},
		Changed:     r.changed,
		Update:      r.updateNode,
		Forget:      r.operator.Forget,
		Barred:      r.barred,
		Proves:      r.proves,
		DeadTimeout: r.cfg.DeadServerTimeout,
		SizeFile:    membership.SizeFile(r.cfg.ClusterSizeFile),
		Logger:      r.logger.Named("reconcile"),
	}
	r.leading.start(r.ctx,
		reconciler.Run,
		r.services.delay.Run,
		r.messaging.Timers.Run,
		r.messaging.Rollback.Run,
		r.messaging.Locks.Adopt,
		r.services.transactions.Run,
		r.services.retention.Run,
		r.services.auditor.Run,
		r.backUp,
		r.verifyTier,
		r.sweepTier,
		r.directory.Run,
		r.leaveFullDisk,
		r.leaveRebuildingIndex,
		r.republishLiteSets,
		r.maintainUsers,
		r.groups.CountOrderlyFailures,
		r.groups.RemindOfResets,
	)
}

// updateNode stores a member's addresses in the tables if they differ.
func (r *Replica) updateNode(ctx context.Context, m membership.Member) error {
	want := command.NodePut{
		ID:         m.NodeID,
		ClientAddr: m.ClientAddr,
		RaftAddr:   m.RaftAddr,
		HTTPAddr:   m.HTTPAddr,
		Version:    m.Version,
		NeverVotes: m.NeverVotes && r.tables.Level() >= command.LevelNeverVote,
	}
	changes := r.publishedChanges(m)
	if have, ok := r.tables.Node(m.NodeID); !ok || have.NodePut != want {
		changes = append(changes, want)
	}
	if len(changes) == 0 {
		return nil
	}
	return r.messaging.Commit(ctx, changes...)
}

// barred reports whether an operator has removed a node while it was alive, its raftmq is too old for this cluster, or
// its id belongs to a node of another broker group.
func (r *Replica) barred(m membership.Member) bool {
	return r.tables.Barred(m.NodeID, m.Incarnation) || operator.LevelOf(m) < r.tables.Level() ||
		r.tables.Directory().GroupOfNode(m.NodeID) != ""
}

// proves returns an error if nodes need a certificate and a node that gossip names does not show one.
func (r *Replica) proves(m membership.Member) error {
	if r.cfg.Keys.PlainPeers() {
		return nil
	}
	return r.stream.Prove(m.RaftAddr, m.NodeID, 2*time.Second)
}

// leaderLoops run while this node is a ready leader.
type leaderLoops struct {
	mu     sync.Mutex
	cancel context.CancelFunc // guarded by mu: ends the loops; nil while none is to run
	ended  []chan struct{}    // guarded by mu: closed when the loop at this place, of the latest start, has ended
	wg     sync.WaitGroup
}

// start runs the loops until stop or the end of ctx. It must always get the same ones, in the same order. Leadership
// returns within milliseconds when a transfer has failed, so each loop waits for its predecessor to end: two at once
// would share their state.
func (l *leaderLoops) start(ctx context.Context, loops ...func(context.Context)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.cancel != nil || ctx.Err() != nil {
		return
	}
	ctx, l.cancel = context.WithCancel(ctx)
	former := l.ended
	l.ended = make([]chan struct{}, len(loops))
	for i, run := range loops {
		ended := make(chan struct{})
		l.ended[i] = ended
		l.wg.Go(func() {
			defer close(ended)
			if former != nil {
				<-former[i]
			}
			run(ctx)
		})
	}
}

// stop ends the loops and does not wait for that.
func (l *leaderLoops) stop() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.cancel != nil {
		l.cancel()
		l.cancel = nil
	}
}
