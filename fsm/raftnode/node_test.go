package raftnode

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"raftmq/fsm/raftlog"
	"raftmq/scripts/testkit"

	"github.com/hashicorp/raft"
)

func TestProposalsKeepTheirOrderAndFindTheirResult(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, func(_ int, cfg *Config) {
			cfg.MaxEntryCommands = 100
			cfg.EntryHead = []byte("H:")
		})
		leader := c.leader(t)
		for _, f := range c.fsms {
			f.mu.Lock()
			f.keep = true
			f.mu.Unlock()
		}
		const n = 5000
		done := make(chan outcomeOf, n)
		var want bytes.Buffer
		for i := range n {
			m := &message{data: fmt.Appendf(nil, "%05d;", i), done: done}
			var p Proposal = m
			if i%7 == 0 {
				m.data = append(m.data, "also  "...)
				p = pair{m}
			}
			want.Write(m.data)
			if err := c.nodes[leader].Propose(p); err != nil {
				t.Fatal(err)
			}
		}
		for i := range n {
			o := <-done
			if o.err != nil {
				t.Fatal(o.err)
			}
			entry := o.result.([]byte)
			if got, want := string(entry[2+6*o.i:2+6*o.i+6]), fmt.Sprintf("%05d;", i); got != want {
				t.Fatalf("proposal %d was answered with position %d of its entry, which holds %q", i, o.i, got)
			}
		}
		for i, f := range c.fsms {
			eventually(t, fmt.Sprintf("node %d has applied everything", i+1), func() bool {
				f.mu.Lock()
				defer f.mu.Unlock()
				var got bytes.Buffer
				for _, e := range f.entries {
					got.Write(bytes.TrimPrefix(e, []byte("H:")))
				}
				return bytes.Equal(got.Bytes(), want.Bytes())
			})
		}
		if s := c.nodes[leader].Stats(); s.Commands != n || s.Entries >= n/2 || s.InFlightBytes != 0 {
			t.Errorf("stats %+v: want %d commands in far fewer entries and nothing in flight", s, n)
		}
	})
}

func TestFollowerRefusesAndLeadershipMoves(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, nil)
		leader := c.leader(t)
		old := c.nodes[leader].State()
		for i, n := range c.nodes {
			err := n.Propose(&message{data: []byte("x"), done: make(chan outcomeOf, 1)})
			if errors.Is(err, ErrNotLeader) != (i != leader) {
				t.Fatalf("the leader is node %d, and node %d answers %v", leader+1, i+1, err)
			}
		}
		if err := c.nodes[leader].TransferLeadership(); err != nil {
			t.Fatal(err)
		}
		eventually(t, "another leader is ready and all know it", func() bool {
			for _, n := range c.nodes {
				if s := n.State(); s.LeaderID == "" || s.LeaderID == old.LeaderID {
					return false
				}
			}
			return true
		})
	})
}

// A leader that has lost its majority reports that within its lease; one that handed leadership over does not.
func TestQuorumLost(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, nil)
		old := c.leader(t)
		if err := c.nodes[old].TransferLeadership(); err != nil {
			t.Fatal(err)
		}
		leader := c.anotherLeader(t, old)
		for i, n := range c.nodes {
			if n.QuorumLost() {
				t.Errorf("n%d says that it lost its quorum after a transfer from n%d to n%d", i+1, old+1, leader+1)
			}
			if i != leader {
				if err := n.Close(); err != nil {
					t.Fatal(err)
				}
			}
		}
		eventually(t, "the leader without followers steps down", func() bool {
			return !c.nodes[leader].State().Ready
		})
		if !c.nodes[leader].QuorumLost() {
			t.Errorf("%+v, and it does not say that it lost its quorum", c.nodes[leader].State())
		}
		c.reopen(t, old)
		c.leader(t)
		eventually(t, "the deposed leader knows who leads", func() bool {
			return !c.nodes[leader].QuorumLost()
		})
	})
}

func TestBoundOnBytesInFlight(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, func(_ int, cfg *Config) { cfg.InFlightBytes = 10_000; cfg.MaxCommandBytes = 4000 })
		leader := c.nodes[c.leader(t)]
		if err := leader.Propose(&message{data: make([]byte, 4001)}); !errors.Is(err, ErrTooLarge) {
			t.Fatalf("a command above the limit: %v", err)
		}
		done := make(chan outcomeOf, 10_000)
		busy, accepted := 0, 0
		for range 10_000 {
			switch err := leader.Propose(&message{data: make([]byte, 1000), done: done}); {
			case errors.Is(err, ErrBusy):
				busy++
			case err != nil:
				t.Fatal(err)
			default:
				accepted++
			}
			if f := leader.Stats().InFlightBytes; f > 11_000 {
				t.Fatalf("%d bytes in flight, bound 10000 plus one command", f)
			}
		}
		if busy == 0 {
			t.Error("nothing was refused")
		}
		for range accepted {
			if o := <-done; o.err != nil {
				t.Fatal(o.err)
			}
		}
		eventually(t, "all bytes given back", func() bool { return leader.Stats().InFlightBytes == 0 })
	})
}

func TestStampNeverGoesBack(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		var clock atomic.Int64
		clock.Store(1_000_000)
		c := startCluster(t, func(_ int, cfg *Config) {
			cfg.Now = func() time.Time { return time.UnixMilli(clock.Load()) }
		})
		leader := c.nodes[c.leader(t)]
		var last int64
		for _, at := range []int64{1_000_000, 5_000_000, 1_000, 5_000_001} {
			clock.Store(at)
			s := &stampProbe{done: make(chan struct{})}
			if err := leader.Propose(s); err != nil {
				t.Fatalf("F67: refused after a clock step: %v", err)
			}
			<-s.done
			if s.millis < last {
				t.Fatalf("stamp went from %d back to %d", last, s.millis)
			}
			last = s.millis
		}
	})
}

type stampProbe struct {
	millis int64
	done   chan struct{}
}

func (s *stampProbe) AppendCommand(dst []byte, millis int64) []byte {
	s.millis = millis
	return append(dst, 'x')
}
func (s *stampProbe) Done(any, int, error) { close(s.done) }

func TestSnapshotsFollowBytes(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, func(_ int, cfg *Config) {
			cfg.SnapshotBytes, cfg.TrailingBytes = 4<<20, 2<<20
			cfg.InFlightEntries = 2 // so that leastTrailing does not decide
			cfg.Log.Kind = raftlog.Bolt
		})
		leader := c.nodes[c.leader(t)]
		for range 24 {
			if _, _, err := leader.ProposeWait(context.Background(), make([]byte, 1<<19)); err != nil {
				t.Fatal(err)
			}
		}
		eventually(t, "a snapshot was taken and the log cut", func() bool {
			first, err := leader.logs.FirstIndex()
			if err != nil {
				t.Fatal(err)
			}
			return leader.Indexes().Snapshot > 0 && first > 1
		})
		// One more command, so that there is something new, and a snapshot right now: what stays is TrailingBytes.
		if _, _, err := leader.ProposeWait(context.Background(), make([]byte, 1<<19)); err != nil {
			t.Fatal(err)
		}
		if err := leader.Snapshot(); err != nil {
			t.Fatal(err)
		}
		first, _ := leader.logs.FirstIndex()
		if behind := leader.Indexes().Last - first; behind < 2 || behind > 6 {
			t.Errorf("%d entries of 512 KiB stayed behind the snapshot, want about 2 MiB", behind)
		}
	})
}

// TestFollowerStoreFaultHeals is the pipeline deadlock of hashicorp/raft: a follower whose log store fails for a second
// and heals must get entries again without help. Its first failed write poisons the store (F33), so
// its owner opens it again when a probe passes, as the server does.
func TestFollowerStoreFaultHeals(t *testing.T) { // F91
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		var faulty atomic.Int32 // index of the failing node, -1 for none
		faulty.Store(-1)
		var fatal [3]atomic.Int32
		c := startCluster(t, func(i int, cfg *Config) {
			cfg.OnFatal = func(error) { fatal[i].Add(1) }
			cfg.Log.Wrap = func(s raftlog.Entries) raftlog.Entries {
				return &faultyStore{Entries: s, failing: func() bool { return faulty.Load() == int32(i) }}
			}
		})
		rounds := 4
		if testkit.Quick() {
			rounds = 1
		}
		for round := range rounds {
			leader := c.leader(t)
			follower := (leader + 1 + round%2) % 3
			stop := make(chan struct{})
			var writers sync.WaitGroup
			for range 8 {
				writers.Go(func() {
					for {
						select {
						case <-stop:
							return
						default:
							ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
							_, _, _ = c.nodes[leader].ProposeWait(ctx, make([]byte, 512))
							cancel()
						}
					}
				})
			}
			faulty.Store(int32(follower))
			time.Sleep(time.Second) // the fault's duration, not a wait for anything
			faulty.Store(-1)
			faultEnded := time.Now()
			commit := c.nodes[leader].raft.CommitIndex()
			if fatal[follower].Swap(0) > 0 {
				if err := raftlog.Probe(c.configs[follower].Log); err != nil {
					t.Fatal(err)
				}
				if err := c.nodes[follower].Close(); err != nil {
					t.Fatal(err)
				}
				c.reopen(t, follower)
			}
			eventually(t, fmt.Sprintf("round %d: the repaired follower applied what the leader had committed", round),
				func() bool {
					return c.nodes[follower].raft.AppliedIndex() >= commit
				})
			t.Logf("round %d: follower caught up %v after the fault ended", round,
				time.Since(faultEnded).Round(time.Millisecond))
			close(stop)
			writers.Wait()
		}
	})
}

type faultyStore struct {
	raftlog.Entries
	failing func() bool
}

func (s *faultyStore) StoreLogs(logs []*raft.Log) error {
	if s.failing() {
		time.Sleep(200 * time.Millisecond) // the fault: each write hangs this long and fails
		return errInjected
	}
	return s.Entries.StoreLogs(logs)
}

func (s *faultyStore) IsMonotonic() bool {
	return s.Entries.(raft.MonotonicLogStore).IsMonotonic()
}

// TestBarrierOfAnEarlierTermEndsLate: it must not hide that the barrier of this term has been applied.
func TestBarrierOfAnEarlierTermEndsLate(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, nil)
		n := c.nodes[c.leader(t)]
		term := n.State().Term
		n.barriers <- term - 1
		eventually(t, "it is seen", func() bool { return len(n.barriers) == 0 })
		for range 2 { // then State is from after it
			n.wake <- struct{}{}
		}
		eventually(t, "State is new", func() bool { return len(n.wake) == 0 })
		if s := n.State(); s.Term == term && !s.Ready {
			t.Error("the leader takes no writes any more")
		}
	})
}
