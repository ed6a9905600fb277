// Package messagingtest is a cluster of one node for tests. It has the real store, tables and state machine, and no
// Raft log and no socket.
package messagingtest

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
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
		BrokerGroupID:      "c",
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
	// Wrapper, if it is set before Service starts one, takes the place of this Raft there.
	Wrapper messaging.Raft

	Refuse     atomic.Pointer[error] // what Propose returns
	Lose       atomic.Pointer[error] // what the next entry ends with, instead of being applied
	Doubt      atomic.Pointer[error] // what the next entry ends with, although it is applied
	Paused     atomic.Bool           // entries wait
	Stale      atomic.Bool           // another node may lead, whatever State says
	OnConfirm  atomic.Pointer[func(ctx context.Context) error]
	OnTables   atomic.Pointer[func()] // as in fsm.Config
	Kinds      [256]atomic.Int64      // applied commands by kind
	Clock      atomic.Int64           // nanoseconds that Now is ahead
	StoreClock atomic.Int64           // nanoseconds that the clock of store times is ahead
	Interrupt  atomic.Pointer[Interruption]

	t          testing.TB
	log        hclog.Logger
	stop       func()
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
	entries   [][]byte // that were applied, if keeps is set
	keeps     bool
}

// Interruption ends the leadership while an entry is in flight, so that its proposals do not learn their outcome.
type Interruption struct {
	After     int  // entries that are completed before that one
	Committed bool // the entry is applied nevertheless
}

// Open starts a node that ends with the test. Settings without a cluster id are not applied. The folder, the logger and
// OnFatal of cfg are those of the test unless they are set.
func Open(t testing.TB, settings command.Settings, cfg store.Config) *Raft {
	t.Helper()
	r := &Raft{t: t, Tables: metadata.New(), wake: make(chan struct{}, 1)}
	r.state.Store(&raftnode.State{Role: raftnode.Follower})
	if cfg.SegmentSize == 0 {
		cfg.SegmentSize = Settings().SegmentSize
	}
	// A busy machine must not make the node refuse a test's sends.
	cfg.PageCacheBusyTimeout = cmp.Or(cfg.PageCacheBusyTimeout, time.Minute)
	cfg.SyncFlushTimeout = cmp.Or(cfg.SyncFlushTimeout, time.Minute)
	if cfg.OnFatal == nil {
		cfg.OnFatal = func(err error) { t.Errorf("the node stops: %v", err) }
	}
	if cfg.Dir == "" {
		cfg.Dir = t.TempDir()
	}
	if cfg.Logger == nil {
		cfg.Logger = hclog.New(&hclog.LoggerOptions{Level: hclog.Warn, Output: testkit.Output(t)})
	}
	r.log = cfg.Logger
	var err error
	if r.Store, err = store.Open(storetest.Complete(cfg)); err == nil {
		r.fsm, err = fsm.New(fsm.Config{
			Store:    r.Store,
			Tables:   r.Tables,
			OnTables: r.tablesChanged,
			OnFatal:  cfg.OnFatal,
			Logger:   r.log,
		})
	}
	if err == nil && settings.BrokerGroupID != "" {
		err = r.Tables.PutSettings(settings)
	}
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { r.run(ctx) })
	r.stop = sync.OnceFunc(func() {
		stop()
		wg.Wait()
		if err := r.Store.Close(); err != nil {
			t.Errorf("store: %v", err)
		}
	})
	t.Cleanup(r.stop)
	return r
}

func (r *Raft) tablesChanged() {
	if f := r.OnTables.Load(); f != nil {
		(*f)()
	}
}

// Close ends the node before the test ends. Close its Service first.
func (r *Raft) Close() { r.stop() }

// Now is the node's clock.
func (r *Raft) Now() time.Time { return time.Now().Add(time.Duration(r.Clock.Load())) }

// Service starts a Service on this node, after change has had its Config. It ends with the test.
func (r *Raft) Service(change ...func(*messaging.Config)) *messaging.Service {
	cfg := messaging.Config{
		ClusterName:    Settings().ClusterName,
		BrokerName:     Settings().BrokerName,
		StoreHost:      netip.MustParseAddrPort("127.0.0.1:10911"),
		MaxMessageSize: 4 << 20,
		CaughtUp:       r.knewLeader.Load,
		PeersFull:      func() bool { return false },
		OffsetGather:   5 * time.Millisecond,
		Logger:         r.log,
		Now:            r.Now,
	}
	for _, f := range change {
		f(&cfg)
	}
	raft := cmp.Or[messaging.Raft](r.Wrapper, r)
	s := messaging.New(raft, r.Store, r.Tables, cfg)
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
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.State().Ready {
		return raftnode.ErrNotLeader
	}
	if len(r.proposals) == 0 {
		r.entry = command.AppendEntryHead(nil)
	}
	r.millis = max(r.millis, time.Now().Add(time.Duration(r.StoreClock.Load())).UnixMilli())
	r.entry, r.proposals = p.AppendCommand(r.entry, r.millis), append(r.proposals, p)
	select {
	case r.wake <- struct{}{}:
	default:
	}
	return nil
}

// ProposeWait implements messaging.Raft.
func (r *Raft) ProposeWait(ctx context.Context, commands ...[]byte) (any, int, error) {
	w := &waiter{done: make(chan struct{})}
	w.Encode, w.Count = command.Encoded(slices.Concat(commands...)), len(commands)
	if err := r.Propose(w); err != nil {
		return nil, 0, err
	}
	select {
	case <-w.done:
		return w.result, w.i, w.err
	case <-ctx.Done():
		return nil, 0, ctx.Err()
	}
}

// waiter keeps the results of all its commands.
type waiter struct {
	command.Proposal
	done   chan struct{}
	result any
	i      int
	err    error
}

func (w *waiter) Done(result any, i int, err error) {
	w.result, w.i, w.err = result, i, err
	close(w.done)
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
		if entry, proposals := r.take(); len(proposals) > 0 {
			r.complete(entry, proposals)
		}
	}
}

func (r *Raft) take() (entry []byte, proposals []raftnode.Proposal) {
	r.mu.Lock()
	defer r.mu.Unlock()
	proposals, r.proposals = r.proposals, nil
	return r.entry, proposals
}

func (r *Raft) complete(entry []byte, proposals []raftnode.Proposal) {
	if lost := r.Lose.Swap(nil); lost != nil {
		finish(proposals, nil, *lost)
		return
	}
	in := r.Interrupt.Load()
	if in == nil || in.After > 0 {
		if in != nil {
			r.Interrupt.CompareAndSwap(in, &Interruption{in.After - 1, in.Committed})
		}
		results := r.Apply(entry)
		if doubt := r.Doubt.Swap(nil); doubt != nil {
			finish(proposals, nil, *doubt)
		} else {
			finish(proposals, results, nil)
		}
		return
	}
	r.Interrupt.Store(nil)
	r.Follow(r.State().Term, "")
	if in.Committed {
		r.Apply(entry)
	}
	_, later := r.take()
	finish(append(proposals, later...), nil, raftnode.ErrLeadershipLost)
}

// Apply applies an entry, as a follower does. No proposal may be under way.
func (r *Raft) Apply(entry []byte) (results any) {
	// The state machine decompresses all entries into one buffer, so a table that keeps a view of one goes wrong.
	data := command.AppendCompressed(nil, entry)
	results = r.fsm.Apply(&raft.Log{Index: r.fsm.Applied() + 1, Term: 1, Type: raft.LogCommand, Data: data})
	reader, _ := command.NewReader(entry)
	for c, ok, _ := reader.Next(); ok; c, ok, _ = reader.Next() {
		r.Kinds[c.Kind].Add(1)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.keeps {
		r.entries = append(r.entries, entry)
	}
	return results
}

// AwaitDispatch waits until the consume queues have all messages that are stored.
func (r *Raft) AwaitDispatch() {
	_, end := r.Store.LogRange()
	dispatched := make(chan struct{})
	r.Store.WaitDispatched(end, func() { close(dispatched) })
	<-dispatched
}

// HoldDispatch stops dispatch after the next message that is stored, until release is called. Later messages are
// acknowledged, but are not in their consume queues. held is closed when dispatch has stopped.
func (r *Raft) HoldDispatch() (held <-chan struct{}, release func()) {
	_, end := r.Store.LogRange()
	stopped, released := make(chan struct{}), make(chan struct{})
	r.Store.WaitDispatched(end+1, func() {
		close(stopped)
		<-released
	})
	return stopped, sync.OnceFunc(func() { close(released) })
}

// KeepEntries makes the node remember the entries that it applies from now on.
func (r *Raft) KeepEntries() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.keeps = true
}

// Entries returns what was applied since KeepEntries.
func (r *Raft) Entries() [][]byte {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.entries
}

func finish(proposals []raftnode.Proposal, results any, err error) {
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
