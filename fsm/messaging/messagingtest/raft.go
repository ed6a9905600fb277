// Package messagingtest is a cluster of one node for tests. It has the real store, tables and state machine, and no
// Raft log and no socket.
package messagingtest

import (
	"context"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"raftmq/commitlog/store"
	"raftmq/commitlog/store/storetest"
	"raftmq/fsm"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/metadata"
	"raftmq/fsm/raftnode"
	"raftmq/scripts/testkit"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// Self is the id of the node.
const Self = "n1"

// Settings returns the settings of a cluster that creates topics and groups at their first use.
func Settings() command.Settings {
	return command.Settings{
		ClusterID:          "c",
		ClusterName:        "PeerCluster",
		BrokerName:         "peer-a",
		SegmentSize:        32 << 20,
		AutoCreateTopic:    true,
		AutoCreateGroup:    true,
		DefaultTopicQueues: 8,
	}
}

// Raft implements messaging.Raft. It gathers proposals into entries, applies them on one goroutine, and completes them
// in order. It begins as a follower that knows no leader.
type Raft struct {
	Store  *store.Store
	Tables *metadata.Tables

	Refuse    atomic.Pointer[error] // what Propose returns
	Lose      atomic.Pointer[error] // what the next entry ends with, instead of being applied
	Doubt     atomic.Pointer[error] // what the next entry ends with, although it is applied
	Paused    atomic.Bool           // entries wait
	Stale     atomic.Bool           // another node may lead, whatever State says
	OnConfirm atomic.Pointer[func(ctx context.Context) error]
	Kinds     [256]atomic.Int64 // applied commands by kind
	Clock     atomic.Int64      // nanoseconds that Now is ahead

	t          testing.TB
	fsm        *fsm.FSM
	state      atomic.Pointer[raftnode.State]
	knewLeader atomic.Bool
	wake       chan struct{}

	changing sync.Mutex // watchers get one change at a time
	watchers []func(raftnode.State)

	mu        sync.Mutex
	entry     []byte
	proposals []raftnode.Proposal
	millis    int64
}

// Open starts a node that ends with the test. Settings without a cluster id are not applied.
func Open(t testing.TB, settings command.Settings, cfg store.Config) *Raft {
	t.Helper()
	r := &Raft{t: t, Tables: metadata.New(), wake: make(chan struct{}, 1)}
	r.state.Store(&raftnode.State{Role: raftnode.Follower})
	if cfg.SegmentSize == 0 {
		cfg.SegmentSize = Settings().SegmentSize
	}
	fatal := func(err error) { t.Errorf("the node stops: %v", err) }
	cfg.Dir, cfg.Logger, cfg.OnFatal = t.TempDir(), r.logger(), fatal
	var err error
	if r.Store, err = store.Open(storetest.Complete(cfg)); err == nil {
		r.fsm, err = fsm.New(fsm.Config{Store: r.Store, Tables: r.Tables, OnFatal: fatal, Logger: r.logger()})
	}
	if err == nil && settings.ClusterID != "" {
		err = r.Tables.PutSettings(settings)
	}
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { r.run(ctx) })
	t.Cleanup(func() {
		stop()
		wg.Wait()
		if err := r.Store.Close(); err != nil {
			t.Errorf("store: %v", err)
		}
	})
	return r
}

func (r *Raft) logger() hclog.Logger {
	return hclog.New(&hclog.LoggerOptions{Level: hclog.Warn, Output: testkit.Output(r.t)})
}

// Now is the node's clock.
func (r *Raft) Now() time.Time { return time.Now().Add(time.Duration(r.Clock.Load())) }

// Service starts a Service on this node, after change has had its Config. It ends with the test.
func (r *Raft) Service(change ...func(*messaging.Config)) *messaging.Service {
	cfg := messaging.Config{
		Raft:           r,
		Store:          r.Store,
		Tables:         r.Tables,
		ClusterName:    Settings().ClusterName,
		BrokerName:     Settings().BrokerName,
		StoreHost:      netip.MustParseAddrPort("127.0.0.1:10911"),
		MaxMessageSize: 4 << 20,
		CaughtUp:       r.knewLeader.Load,
		PeersFull:      func() bool { return false },
		OffsetGather:   5 * time.Millisecond,
		Logger:         r.logger(),
		Now:            r.Now,
	}
	for _, f := range change {
		f(&cfg)
	}
	s := messaging.New(cfg)
	r.Watch(s.StateChanged)
	r.t.Cleanup(s.Close)
	return s
}

// Watch adds a function that gets each change of state.
func (r *Raft) Watch(f func(raftnode.State)) {
	r.changing.Lock()
	defer r.changing.Unlock()
	r.watchers = append(r.watchers, f)
}

// Become changes the state and then tells the watchers, as raftnode does.
func (r *Raft) Become(s raftnode.State) {
	r.changing.Lock()
	defer r.changing.Unlock()
	if s.LeaderID != "" {
		r.knewLeader.Store(true)
	}
	r.state.Store(&s)
	for _, f := range r.watchers {
		f(s)
	}
}

// Lead makes the node the leader of a term.
func (r *Raft) Lead(term uint64) {
	r.Become(raftnode.State{Role: raftnode.Leader, Term: term, LeaderID: Self, Ready: true})
}

// Follow makes the node a follower of a leader, or of none if that is "".
func (r *Raft) Follow(term uint64, leader string) {
	r.Become(raftnode.State{Role: raftnode.Follower, Term: term, LeaderID: leader})
}

// Waiting is how many proposals wait for the next entry.
func (r *Raft) Waiting() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.proposals)
}

// State implements messaging.Raft.
func (r *Raft) State() raftnode.State { return *r.state.Load() }

// Certain implements messaging.Raft.
func (r *Raft) Certain() bool { return r.State().Ready && !r.Stale.Load() }

// Confirm implements messaging.Raft.
func (r *Raft) Confirm(ctx context.Context) error {
	if confirm := r.OnConfirm.Load(); confirm != nil {
		return (*confirm)(ctx)
	}
	if !r.Certain() {
		return raftnode.ErrNotLeader
	}
	return nil
}

// Propose implements messaging.Raft.
func (r *Raft) Propose(p raftnode.Proposal) error {
	if err := r.Refuse.Load(); err != nil {
		return *err
	}
	if !r.State().Ready {
		return raftnode.ErrNotLeader
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.proposals) == 0 {
		r.entry = command.AppendEntryHead(nil)
	}
	r.millis = max(r.millis, time.Now().UnixMilli())
	r.entry, r.proposals = p.AppendCommand(r.entry, r.millis), append(r.proposals, p)
	select {
	case r.wake <- struct{}{}:
	default:
	}
	return nil
}

// ProposeWait implements messaging.Raft.
func (r *Raft) ProposeWait(ctx context.Context, encoded []byte) (any, int, error) {
	done := make(chan command.Result, 1)
	applied := func(result command.Result, err error) {
		result.Err = err
		done <- result
	}
	if err := r.Propose(&command.Proposal{Encode: command.Encoded(encoded), Applied: applied}); err != nil {
		return nil, 0, err
	}
	select {
	case result := <-done:
		return command.Results{result}, 0, nil
	case <-ctx.Done():
		return nil, 0, ctx.Err()
	}
}

func (r *Raft) run(ctx context.Context) {
	for {
		select {
		case <-r.wake:
		case <-ctx.Done():
			return
		}
		for r.Paused.Load() {
			if time.Sleep(time.Millisecond); ctx.Err() != nil {
				return
			}
		}
		r.mu.Lock()
		entry, proposals := r.entry, r.proposals
		r.proposals = nil
		r.mu.Unlock()
		if len(proposals) > 0 {
			r.complete(entry, proposals)
		}
	}
}

func (r *Raft) complete(entry []byte, proposals []raftnode.Proposal) {
	var results any
	var err error
	if lost := r.Lose.Swap(nil); lost != nil {
		err = *lost
	} else {
		results = r.fsm.Apply(&raft.Log{Index: r.fsm.Applied() + 1, Term: 1, Type: raft.LogCommand, Data: entry})
		reader, _ := command.NewReader(entry)
		for c, ok, _ := reader.Next(); ok; c, ok, _ = reader.Next() {
			r.Kinds[c.Kind].Add(1)
		}
		if doubt := r.Doubt.Swap(nil); doubt != nil {
			results, err = nil, *doubt
		}
	}
	i := 0
	for _, p := range proposals {
		commands := 1
		if g, ok := p.(raftnode.Group); ok {
			commands = g.Commands()
		}
		p.Done(results, i, err)
		i += commands
	}
}
