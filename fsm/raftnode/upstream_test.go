package raftnode

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"raftmq/fsm/raftlog"
	"raftmq/scripts/testkit"

	"github.com/hashicorp/raft"
)

// Each test here forces one fault of hashicorp/raft that this package works around (DESIGN.md).

// The leader's main loop waits for work when its successor's heartbeat arrives. The next entry must
// not be stored with the successor's term.
func TestDeposedLeaderStoresNothingInTheNewTerm(t *testing.T) {
	s := startScripted(t, nil)
	s.elect(nil)
	last := s.node().raft.LastIndex()
	if resp := s.send("n2", raft.AppendEntriesRequest{Term: 3}); !resp.Success {
		t.Fatalf("the heartbeat is refused: %+v", resp)
	}
	// This is what the proposer does with an entry that it took just before.
	if err := s.node().raft.Apply([]byte("late"), 0).Error(); !errors.Is(err, raft.ErrNotLeader) {
		t.Errorf("the entry: %v", err)
	}
	s.store("n2", 3, snapshotAt{last, 2}, last+1, entries(last+1, 3))
	s.expectApplied(fmt.Sprintf("%d/3", last+1))
}

// slowStable is a stable store whose writes of the term wait.
type slowStable struct {
	raftlog.Stable
	entered, release chan struct{}
	slow             atomic.Bool
}

func (s *slowStable) SetUint64(key []byte, value uint64) error {
	if s.slow.CompareAndSwap(true, false) {
		close(s.entered)
		<-s.release
	}
	return s.Stable.SetUint64(key, value)
}

// A heartbeat arrives while the node is writing the term of a candidate. The node must not vote and
// also accept a leader of an older term, which would extend its lease or take the term back.
func TestHeartbeatDuringAVote(t *testing.T) {
	t.Parallel()
	for _, heartbeatTerm := range []uint64{1, 2} {
		stable := &slowStable{entered: make(chan struct{}), release: make(chan struct{})}
		s := startScripted(t, func(c *Config, _ []Server) {
			var err error
			if stable.Stable, err = openStable(t.TempDir()); err != nil {
				t.Fatal(err)
			}
			c.Log.Stable = stable
		})
		stable.slow.Store(true)
		var wg sync.WaitGroup
		var granted bool
		wg.Go(func() { granted = s.vote(s.header("n3"), 3, snapshotAt{1, 1}) })
		<-stable.entered
		answered := make(chan raft.AppendEntriesResponse, 1)
		go func() { answered <- s.send("n2", raft.AppendEntriesRequest{Term: heartbeatTerm}) }()
		time.AfterFunc(100*time.Millisecond, func() { close(stable.release) }) // too early is harmless
		resp := <-answered
		wg.Wait()
		if !granted || resp.Success || s.node().term() != 3 {
			t.Errorf("heartbeat of term %d: accepted %v, vote granted %v, term %d", heartbeatTerm, resp.Success, granted,
				s.node().term())
		}
	}
}

// Heartbeats of the leader are answered while its entries wait for the disk; those of a later term wait.
func TestHeartbeatsWhileEntriesAreStored(t *testing.T) {
	fault := &storeFault{}
	s := startScripted(t, func(c *Config, _ []Server) {
		c.Log.Wrap = func(b raftlog.Entries) raftlog.Entries { return &badStore{b, fault} }
	})
	hang := make(chan struct{})
	fault.hang.Store(&hang)
	var wg sync.WaitGroup
	wg.Go(func() { s.store("n2", 2, snapshotAt{1, 1}, 0, entries(2, 2)) })
	eventually(t, "the write begins", func() bool {
		what, _ := s.node().disk.oldest()
		return what == "write to the Raft log"
	})
	wg.Go(func() {
		if resp := s.send("n3", raft.AppendEntriesRequest{Term: 3}); !resp.Success || resp.LastLog != 2 {
			t.Errorf("the heartbeat of term 3 must be answered after the write: %+v", resp)
		}
	})
	for range 50 {
		before := s.node().raft.LastContact()
		if resp := s.send("n2", raft.AppendEntriesRequest{Term: 2}); !resp.Success {
			t.Fatalf("%+v", resp)
		}
		if !s.node().raft.LastContact().After(before) {
			t.Fatal("Raft has not noted the heartbeat that was answered")
		}
	}
	close(hang)
	wg.Wait()
}

// slowStore takes a second for each write.
type slowStore struct {
	raftlog.Entries
	slow *atomic.Bool
}

func (s slowStore) StoreLogs(logs []*raft.Log) error {
	if s.slow.Load() {
		time.Sleep(time.Second)
	}
	return s.Entries.StoreLogs(logs)
}

// With the default timeouts, both followers take longer for each write than the leader's lease lasts.
func TestSlowFollowersUnseatNoLeader(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		slow := make([]atomic.Bool, 3)
		c := startCluster(t, func(i int, cfg *Config) {
			cfg.Log.Wrap = func(b raftlog.Entries) raftlog.Entries { return slowStore{b, &slow[i]} }
		})
		lead := c.leader(t)
		leader, term := c.nodes[lead], c.nodes[lead].State().Term
		slow[(lead+1)%3].Store(true)
		slow[(lead+2)%3].Store(true)
		for i := range 4 {
			if err := write(leader, fmt.Sprint(i)); err != nil {
				t.Fatal(err)
			}
		}
		if s := leader.State(); !s.Ready || s.Term != term {
			t.Errorf("led in term %d, now %+v", term, s)
		}
	})
}

// The follower has entries of a former leader behind those that the request names.
func TestCommitIndexCoversOnlyWhatTheRequestMadeEqual(t *testing.T) {
	s := startScripted(t, nil)
	s.store("n2", 2, snapshotAt{1, 1}, 0, entries(2, 2, 2, 2))
	s.store("n3", 3, snapshotAt{1, 1}, 4, entries(2, 2))
	s.store("n3", 3, snapshotAt{2, 2}, 4, nil)
	if got := s.node().Indexes().Commit; got != 2 {
		t.Fatalf("entries up to %d are committed, but the leader has confirmed entry 2 only", got)
	}
	s.store("n3", 3, snapshotAt{2, 2}, 4, entries(3, 3, 3))
	s.expectApplied("2/2", "3/3", "4/3")
}

// A follower of an earlier build gets no commit index beyond the request, and nothing from a term that has ended.
func TestWhatALeaderSends(t *testing.T) {
	peer := &sizes{}
	l := newLink(peer, nil, nil, time.Now)
	l.term = func() uint64 { return 3 }
	args := &raft.AppendEntriesRequest{Term: 3, PrevLogEntry: 4, Entries: entries(5, 3), LeaderCommitIndex: 9}
	err := l.AppendEntries("n2", "a", args, &raft.AppendEntriesResponse{})
	if err != nil || args.LeaderCommitIndex != 5 {
		t.Errorf("commit index %d, %v", args.LeaderCommitIndex, err)
	}
	// Raft read entry 4 before the next leader replaced it, and entry 5 after that.
	args = &raft.AppendEntriesRequest{Term: 2, PrevLogEntry: 4, PrevLogTerm: 2, Entries: entries(5, 3)}
	err = l.AppendEntries("n2", "a", args, &raft.AppendEntriesResponse{})
	if !errors.Is(err, errDeposed) || len(peer.calls) != 1 {
		t.Errorf("%d calls, %v", len(peer.calls), err)
	}
}

// The follower's last entries were never committed, and the snapshot ends among them, with them or behind them.
func TestEntriesFollowASnapshotThatContradictsTheLog(t *testing.T) {
	t.Parallel()
	for _, end := range []uint64{3, 5, 6, 7} {
		t.Run(fmt.Sprint("snapshot at ", end), func(t *testing.T) {
			s := startScripted(t, nil)
			s.store("n2", 2, snapshotAt{1, 1}, 0, entries(2, 2, 2, 2, 2, 2))
			s.install("n3", 3, snapshotAt{end, 3})
			s.store("n3", 3, snapshotAt{end, 3}, end, nil)
			if got := s.node().Indexes().Last; got != end {
				t.Errorf("the log ends with entry %d", got)
			}
			s.store("n3", 3, snapshotAt{end, 3}, end+1, entries(end+1, 3))
			s.send("n3", raft.AppendEntriesRequest{Term: 3, PrevLogEntry: end, PrevLogTerm: 3}) // a late duplicate
			s.store("n3", 3, snapshotAt{end + 1, 3}, end+2, entries(end+2, 3))
			s.expectApplied(fmt.Sprintf("%d/3", end+1), fmt.Sprintf("%d/3", end+2))
			s.restart(func() {})
			s.store("n3", 3, snapshotAt{end + 2, 3}, end+2, nil)
		})
	}
}

// The node died when the snapshot was complete and its old log was still there.
func TestCrashLeavesALogThatContradictsTheSnapshot(t *testing.T) {
	t.Parallel()
	s := startScripted(t, nil)
	s.store("n2", 2, snapshotAt{1, 1}, 0, entries(2, 2, 2, 2, 2, 2))
	s.send("n3", raft.AppendEntriesRequest{Term: 3})
	s.restart(func() {
		sink, err := s.configs[0].Snapshots.Create(raft.SnapshotVersionMax, 4, 3, s.configuration(), 1, s.peers["n2"])
		if err == nil {
			err = sink.Close()
		}
		if err != nil {
			t.Fatal(err)
		}
	})
	s.store("n3", 3, snapshotAt{4, 3}, 5, entries(5, 3))
	s.expectApplied("5/3")
}

// slowSnapshots is a snapshot store in which the first snapshot waits.
type slowSnapshots struct {
	raft.SnapshotStore
	entered, release chan struct{}
	begun            atomic.Bool
}

func (s *slowSnapshots) Create(
	v raft.SnapshotVersion, index, term uint64, c raft.Configuration, at uint64, trans raft.Transport,
) (raft.SnapshotSink, error) {
	if !s.begun.Swap(true) {
		close(s.entered)
		<-s.release
	}
	return s.SnapshotStore.Create(v, index, term, c, at, trans)
}

// A snapshot that the node takes itself is complete only after a later one has arrived.
func TestOwnSnapshotDoesNotReplaceAnInstalledOne(t *testing.T) {
	slow := &slowSnapshots{entered: make(chan struct{}), release: make(chan struct{})}
	s := startScripted(t, func(c *Config, _ []Server) {
		slow.SnapshotStore, c.Snapshots = c.Snapshots, slow
		release := sync.OnceFunc(func() { close(slow.release) })
		c.ReadSnapshot = func(stream io.Reader) ([]byte, error) {
			time.AfterFunc(100*time.Millisecond, release) // too early is harmless
			return io.ReadAll(stream)
		}
	})
	s.store("n2", 2, snapshotAt{1, 1}, 3, entries(2, 2, 2))
	s.expectApplied("2/2", "3/2")
	taken := make(chan error, 1)
	go func() { taken <- s.node().Snapshot() }()
	<-slow.entered
	s.install("n2", 2, snapshotAt{9, 2})
	if err := <-taken; err != nil {
		t.Fatal(err)
	}
	if got := s.node().Indexes().Snapshot; got != 9 {
		t.Errorf("Raft's newest snapshot ends with entry %d", got)
	}
}

// The node voted for n2 in term 2. It died in term 4 when it had written the term of its vote for n3,
// but not the candidate. n2 lacks a committed entry.
func TestVoteThatWasHalfWritten(t *testing.T) {
	s := startScripted(t, nil)
	if !s.vote(s.header("n2"), 2, snapshotAt{1, 1}) {
		t.Fatal("the first vote is refused")
	}
	s.store("n3", 3, snapshotAt{1, 1}, 2, entries(2, 3))
	s.restart(func() {
		stable, err := openStable(s.configs[0].Log.Dir)
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(stable.SetUint64(raftlog.KeyCurrentTerm, 4), stable.SetUint64([]byte("LastVoteTerm"), 4),
			stable.Close()); err != nil {
			t.Fatal(err)
		}
	})
	if s.vote(s.header("n2"), 4, snapshotAt{1, 1}) {
		t.Error("a candidate that lacks a committed entry gets the vote")
	}
	if !s.vote(s.header("n3"), 5, snapshotAt{2, 3}) {
		t.Error("the vote of the next term is refused")
	}
}

// Raft knows the candidate of its vote by its address, which another node may have by now.
func TestOneVoteInATermWhateverTheAddress(t *testing.T) {
	s := startScripted(t, nil)
	moved := s.header("n2")
	moved.ID = []byte("n3")
	got := []bool{
		s.vote(s.header("n2"), 2, snapshotAt{1, 1}),
		s.vote(moved, 2, snapshotAt{1, 1}),
		s.vote(s.header("n2"), 2, snapshotAt{1, 1}),
	}
	if want := []bool{true, false, true}; !slices.Equal(got, want) {
		t.Errorf("votes for n2, for n3 at its address, and for n2 again: %v", got)
	}
}

// The leader made n3 a voter and died. This node lacks that entry, and the two are the majority that is left.
func TestVoteForANodeThatWasPromotedUnseen(t *testing.T) {
	s := startScripted(t, nil)
	before := s.configuration()
	before.Servers[2].Suffrage = raft.Nonvoter
	s.store("n2", 2, snapshotAt{1, 1}, 2,
		[]*raft.Log{{Index: 2, Term: 2, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(before)}})
	s.restart(func() {}) // it no longer hears the leader
	for _, last := range []snapshotAt{{1, 1}, {2, 2}, {3, 2}} {
		var resp raft.RequestPreVoteResponse
		req := &raft.RequestPreVoteRequest{RPCHeader: s.header("n3"), Term: 3}
		req.LastLogIndex, req.LastLogTerm = last.index, last.term
		if err := s.peers["n3"].RequestPreVote("n1", raft.ServerAddress(s.addrs[0]), req, &resp); err != nil {
			t.Fatal(err)
		}
		want := last.index == 3
		if got := s.vote(s.header("n3"), 3, last); got != want || resp.Granted != want {
			t.Errorf("its log ends with %+v: pre-vote %v, vote %v", last, resp.Granted, got)
		}
	}
}

// n2 has taken the address of n3, which is down. Its answers must not count for both.
func TestOneNodeDoesNotAcknowledgeForTwo(t *testing.T) {
	s := startScripted(t, nil)
	s.elect(nil)
	args := &raft.AppendEntriesRequest{RPCHeader: s.header("n2"), Term: 2}
	err := s.node().link.AppendEntries("n3", s.peers["n2"].LocalAddr(), args, &raft.AppendEntriesResponse{})
	if err == nil {
		t.Error("the answer of n2 counts for n3")
	}
}

// Raft's own transfer would wait here for a target whose replication hangs, twice, and the node loses
// its leadership meanwhile. When it leads again it must take writes.
func TestLeaderTakesWritesAfterTransfersThatWereInterrupted(t *testing.T) {
	var hangs atomic.Bool
	s := startScripted(t, nil)
	s.elect(func(peer string, req *raft.AppendEntriesRequest) bool { return peer != "n3" || !hangs.Load() })
	n := s.node()
	eventually(t, "n3 has all entries", func() bool { return n.link.contactOf("n3").last == n.raft.LastIndex() })
	hangs.Store(true)
	if err := write(n, "first"); err != nil {
		t.Fatal(err)
	}
	for round := range 2 {
		n.link.note("n3", n.raft.LastIndex()) // its answer has arrived, and Raft has not seen it yet
		if err := n.handOver("n3", 0); err == nil {
			t.Fatal("n3 has taken over")
		}
		eventually(t, "it has ended", func() bool { return round == 1 || n.State().Ready && !n.handing.Load() })
	}
	s.send("n2", raft.AppendEntriesRequest{Term: 3})
	s.takeOver(3)
	if err := write(n, "second"); err != nil {
		t.Error(err)
	}
	s.expectApplied("first", "second")
}
