package raftnode

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"raftmq/fsm/raftlog"

	"github.com/hashicorp/raft"
)

// Node is a running Raft node.
type Node struct {
	cfg       Config
	raft      *raft.Raft
	logs      *raftlog.Log
	stable    raftlog.Stable
	disk      *disk // times and guards both stores
	link      *link
	lease     *lease
	running   atomic.Pointer[raft.Raft] // raft, for link
	ledTerm   atomic.Uint64             // the newest term that this node has led
	firstTerm atomic.Uint64             // see Terms
	proposer  *proposer
	hadState  bool

	state     atomic.Pointer[State]
	suspended atomic.Pointer[DiskProblem] // not nil: this node is suspended because of its disk
	watchers  []func(State)               // fixed at Start
	events    chan raft.Observation
	observer  *raft.Observer
	wake      chan struct{}
	taken     atomic.Uint64
	handing   atomic.Bool // a transfer of leadership is under way
	paused    atomic.Bool // this leader accepts no writes until the transfer has ended
	barriers  chan uint64 // terms whose barrier has been applied

	dead         atomic.Pointer[deadLeader] // the last leader that was found to have ended
	shorterRival atomic.Pointer[time.Time]  // when a voter with a shorter log has campaigned last
	reloading    sync.Mutex                 // held while Raft's configuration is changed

	stop     chan struct{}
	wg       sync.WaitGroup
	closeOne sync.Once
	closeErr error
}

// Open opens the stores of cfg.Log.Dir and prepares a node that does not take part in the cluster yet;
// see Start.
func Open(cfg Config) (*Node, error) {
	cfg.ensureDefaults()
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	n := &Node{
		cfg:      cfg,
		events:   make(chan raft.Observation, 64),
		wake:     make(chan struct{}, 1),
		barriers: make(chan uint64, 1),
		disk:     newDisk(time.Now),
		stop:     make(chan struct{}),
	}
	var err error
	cfg.Log.Snapshots, cfg.Log.Logger = cfg.Snapshots, cfg.Logger
	if n.logs, n.stable, err = raftlog.Open(cfg.Log); err != nil {
		return nil, err
	}
	n.link = newLink(cfg.Transport, newBallots(n.otherVoters, cfg.ElectionTimeout, cfg.Logger), cfg.PeerAddr, time.Now)
	n.link.ballots.isCurrent = n.hasCurrentVoters
	n.link.stop, n.link.leads = n.stop, n.leadsTo
	n.link.turn, n.link.campaigns = n.turn, n.campaigns
	n.link.outranksRival = n.outranksRival
	n.link.longestCampaign = 2 * cfg.ElectionTimeout
	n.link.heartbeatTimeout = func(string) time.Duration { return cfg.HeartbeatTimeout }
	if cfg.Streams != nil {
		n.link.heartbeatTimeout = cfg.Streams.PeerHeartbeatTimeout
	}
	n.link.term, n.link.extend = n.term, n.extend
	n.link.intake = n.newIntake()
	n.lease = newLease(cfg.LeaseTimeout, n.voters)
	n.lease.clock = cfg.SinceBoot
	n.link.lease = n.lease
	n.state.Store(&State{Role: Follower, Since: cfg.Now()})
	n.hadState, err = raft.HasExistingState(n.logs, n.stable, cfg.Snapshots)
	if err != nil {
		_ = n.closeStores()
		return nil, fmt.Errorf("raftnode: read existing state: %w", err)
	}
	return n, nil
}

func (n *Node) newIntake() *intake {
	in := newIntake(n.cfg.ReadSnapshot, n.cfg.Receive, n.term, n.beyond)
	in.obeys, in.follows, in.campaigning = n.obeys, n.follows, n.campaigning
	in.noteRival = n.noteRival
	in.votes = voteGuard{clock: n.cfg.SinceBoot, standIn: n.standIn}
	in.logEnd, in.precedesLog = &logEnd{empty: n.logs.Empty}, n.logs.FollowsSnapshot
	if n.cfg.FSMApplied != nil {
		in.settle = n.awaitFSM
	}
	return in
}

// Log returns the Raft log, for reading.
func (n *Node) Log() *raftlog.Log { return n.logs }

// HasState reports whether the folder held Raft state when it was opened: such a node never bootstraps.
func (n *Node) HasState() bool { return n.hadState }

// OnState registers a callback for changes of State, called in order from one goroutine. Before Start.
func (n *Node) OnState(f func(State)) { n.watchers = append(n.watchers, f) }

// Start restores the latest snapshot through the FSM and takes part in the cluster.
func (n *Node) Start() error {
	guard, settled, err := n.promised()
	if err != nil {
		return err
	}
	in := n.link.intake
	if n.hadState {
		in.votes.until = in.votes.clock() + guard
	}
	in.wg.Add(1)
	go in.run(n.cfg.Transport.Consumer())
	r, err := n.newRaft()
	if err != nil {
		n.link.intake.close()
		return fmt.Errorf("raftnode: start: %w", err)
	}
	n.raft = r
	n.wg.Go(func() {
		select {
		case <-time.After(guard):
			if err := settled(); err != nil {
				n.cfg.Logger.Warn("the next start will wait longer before it votes", "error", err)
			}
		case <-n.stop:
		}
	})
	n.running.Store(r)
	n.proposer = newProposer(n.cfg, r, func() { signal(n.link.notices.wake) })
	n.observer = raft.NewObserver(n.events, false, func(o *raft.Observation) bool {
		switch o.Data.(type) {
		case raft.LeaderObservation, raft.RaftState:
			return true
		}
		return false
	})
	r.RegisterObserver(n.observer)
	if n.cfg.Streams != nil {
		n.wg.Add(1)
		go n.watchLeader()
	}
	n.wg.Add(4)
	go n.watch()
	go n.spreadCommits()
	go n.compact()
	go n.watchDisk()
	return nil
}

// leadsTo reports whether this node still leads in a term, and a server is in its configuration.
func (n *Node) leadsTo(term uint64, id raft.ServerID) bool {
	r := n.running.Load()
	if r == nil || r.State() != raft.Leader || r.CurrentTerm() != term {
		return false
	}
	c := r.GetConfiguration()
	if c.Error() != nil {
		return false
	}
	return slices.ContainsFunc(c.Configuration().Servers, func(s raft.Server) bool { return s.ID == id })
}

// term is Raft's current one, 0 before it runs.
func (n *Node) term() uint64 {
	if r := n.running.Load(); r != nil {
		return r.CurrentTerm()
	}
	return 0
}

// beyond reports that this node's log has an entry of this index and term, or that it was applied,
// and that there is more behind it.
func (n *Node) beyond(index, term uint64) bool {
	r := n.running.Load()
	if r == nil || r.LastIndex() <= index {
		return false
	}
	if r.AppliedIndex() >= index {
		return true
	}
	var l raft.Log
	return n.logs.GetLog(index, &l) == nil && l.Term == term
}

// campaigning reports whether Raft is a candidate.
func (n *Node) campaigning() bool {
	r := n.running.Load()
	return r != nil && r.State() == raft.Candidate
}

// follows reports whether Raft is a follower in a term.
func (n *Node) follows(term uint64) bool {
	r := n.running.Load()
	return r != nil && r.CurrentTerm() == term && r.State() == raft.Follower
}

// newRaft runs raft.NewRaft on a goroutine of its own, which a failing stable store may end (see guardedStable).
func (n *Node) newRaft() (r *raft.Raft, err error) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		logs := &guardedLog{n.logs, n.disk, n.committed, n.presend, n.link.intake.logEnd}
		r, err = raft.NewRaft(n.cfg.raftConfig(), n.cfg.FSM, logs, &guardedStable{n.stable, n.disk}, n.cfg.Snapshots,
			n.link)
	}()
	<-done
	if r == nil && err == nil {
		err = n.disk.failure()
	}
	return r, err
}

// committed is the last entry that this node knows to be committed, 0 before Raft runs.
func (n *Node) committed() uint64 {
	r := n.running.Load()
	if r == nil {
		return 0
	}
	return max(r.CommitIndex(), r.AppliedIndex())
}

// Bootstrap makes this node the first of a new cluster of the given voters. Only for a node without state.
func (n *Node) Bootstrap(servers []Server) error {
	if n.hadState {
		return errors.New("raftnode: a node with data never bootstraps")
	}
	var c raft.Configuration
	for _, s := range servers {
		c.Servers = append(c.Servers, raft.Server{
			ID:       serverID(s.ID, s.Incarnation),
			Address:  raft.ServerAddress(s.RaftAddr),
			Suffrage: raft.Voter,
		})
	}
	if err := n.raft.BootstrapCluster(c).Error(); err != nil {
		return fmt.Errorf("raftnode: bootstrap: %w", err)
	}
	return nil
}

// Propose puts p into the entry being built and returns; see Proposal.
func (n *Node) Propose(p Proposal) error { return n.proposer.propose(p) }

// ProposeWait proposes encoded commands as part of one entry, in which i is the first. It waits for the result, and
// briefly until followers have it too: a client that changes a topic may ask any node for its route next.
func (n *Node) ProposeWait(ctx context.Context, commands ...[]byte) (entryResult any, i int, err error) {
	w := &waiter{commands: commands, done: make(chan struct{})}
	if err := n.proposer.propose(w); err != nil {
		return nil, 0, err
	}
	select {
	case <-w.done:
		if w.err == nil {
			n.awaitFollowers(ctx)
		}
		return w.result, w.i, w.err
	case <-ctx.Done():
		return nil, 0, fmt.Errorf("raftnode: command proposed, outcome unknown: %w", ctx.Err())
	}
}

type waiter struct {
	commands [][]byte
	done     chan struct{}
	result   any
	i        int
	err      error
}

func (w *waiter) AppendCommand(dst []byte, _ int64) []byte {
	for _, c := range w.commands {
		dst = append(dst, c...)
	}
	return dst
}

func (w *waiter) Commands() int { return len(w.commands) }

func (w *waiter) Done(result any, i int, err error) {
	w.result, w.i, w.err = result, i, err
	close(w.done)
}

// Indexes are the positions of this node's log.
type Indexes struct {
	Applied, Commit, Last, Snapshot uint64
	LastContact                     time.Time // with the leader; zero on the leader
	LogBytes                        int64     // since the last snapshot
	HeldBytes                       int64     // about, of all entries in the Raft log
}

// Indexes returns the current indexes.
func (n *Node) Indexes() Indexes {
	stats := n.raft.Stats()
	snap, _ := strconv.ParseUint(stats["last_snapshot_index"], 10, 64)
	first, _ := n.logs.FirstIndex()
	return Indexes{
		HeldBytes:   n.logs.BytesSince(max(first, 1) - 1),
		Applied:     n.raft.AppliedIndex(),
		Commit:      n.raft.CommitIndex(),
		Last:        n.raft.LastIndex(),
		Snapshot:    snap,
		LastContact: n.raft.LastContact(),
		LogBytes:    n.logs.BytesSince(snap),
	}
}

// Stats are counters, for metrics.
func (n *Node) Stats() Stats {
	s := n.proposer.stats()
	s.Snapshots = n.taken.Load()
	return s
}

// TransferLeadership transfers leadership to the most caught-up voter and waits until this node no
// longer leads.
func (n *Node) TransferLeadership() error {
	if n.State().Role != Leader || n.suspended.Load() != nil {
		return nil
	}
	if err := n.handOver("", successorTimeout); err != nil {
		return fmt.Errorf("raftnode: transfer leadership: %w", err)
	}
	return nil
}

// Close stops Raft and closes the stores. Transfer leadership first.
func (n *Node) Close() error {
	n.closeOne.Do(func() {
		close(n.stop)
		if n.raft != nil {
			n.proposer.stopAccepting(ErrClosed)
			err := n.shutRaft()
			n.link.intake.close()
			if err != nil {
				n.closeErr = err // its goroutines still use the stores
				return
			}
			n.proposer.close()
			n.raft.DeregisterObserver(n.observer)
			n.wg.Wait()
		}
		n.closeErr = errors.Join(n.closeErr, n.closeStores())
	})
	return n.closeErr
}

// shutRaft ends Raft, unless it hangs in a write that never returns.
func (n *Node) shutRaft() error {
	done := make(chan error, 1)
	go func() { done <- n.raft.Shutdown().Error() }()
	limit := n.cfg.DiskStallTimeout
	if limit <= 0 {
		limit = 24 * time.Hour
	}
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for {
		select {
		case err := <-done:
			return err
		case <-tick.C:
			if what, since := n.disk.oldest(); what != "" && time.Since(since) > limit {
				return fmt.Errorf("%w: a %s has taken %v", ErrHangs, what, time.Since(since).Round(time.Second))
			}
		}
	}
}

func (n *Node) closeStores() error { return errors.Join(n.logs.Close(), n.stable.Close()) }
