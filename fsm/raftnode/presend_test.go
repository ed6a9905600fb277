package raftnode

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"raftmq/fsm/raftlog"
	"raftmq/scripts/testkit"

	"github.com/hashicorp/raft"
)

// hookedStore calls a function before it stores entries.
type hookedStore struct {
	raftlog.Entries
	before *atomic.Pointer[func(logs []*raft.Log) error]
}

func (s *hookedStore) StoreLogs(logs []*raft.Log) error {
	if f := s.before.Load(); f != nil {
		if err := (*f)(logs); err != nil {
			return err
		}
	}
	return s.Entries.StoreLogs(logs)
}

func (s *hookedStore) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

func (s *hookedStore) IsMonotonic() bool { return true }

func startHooked(t *testing.T) (*testCluster, []*atomic.Pointer[func(logs []*raft.Log) error]) {
	t.Helper()
	var hooks []*atomic.Pointer[func(logs []*raft.Log) error]
	c := startCluster(t, func(_ int, cfg *Config) {
		cfg.commitTimeout = time.Hour // see untilFollowersIdle
		hook := &atomic.Pointer[func(logs []*raft.Log) error]{}
		hooks = append(hooks, hook)
		cfg.Log.Wrap = func(s raftlog.Entries) raftlog.Entries { return &hookedStore{s, hook} }
		cfg.FSM.(*logFSM).keep = true
	})
	return c, hooks
}

// whenFollowersHave waits until all followers have stored entry index.
func whenFollowersHave(c *testCluster, leader int, index uint64) error {
	for deadline := time.Now().Add(20 * time.Second); ; time.Sleep(time.Millisecond) {
		have := 0
		for i, n := range c.nodes {
			if last, err := n.logs.LastIndex(); i != leader && err == nil && last >= index {
				have++
			}
		}
		if have == len(c.nodes)-1 {
			return nil
		}
		if time.Now().After(deadline) {
			return errors.New("the followers do not get an entry before the leader has stored it")
		}
	}
}

// proposeOnce never repeats a command, so that the applied ones can be counted.
func proposeOnce(t *testing.T, leader *Node, text string) {
	t.Helper()
	if _, _, err := leader.ProposeWait(t.Context(), []byte(text)); err != nil {
		t.Fatal(err)
	}
}

// untilFollowersIdle waits until both followers have all entries and no call is in flight or postponed: only then is
// the next entry sent early.
func untilFollowersIdle(t *testing.T, leader *Node) {
	t.Helper()
	eventually(t, "both followers are idle", func() bool {
		c := leader.link.notices
		c.mu.Lock()
		defer c.mu.Unlock()
		idle := 0
		for _, p := range c.peers {
			if p.calls == 0 && p.presend == nil && p.postponedFor() <= 0 && p.accepted == leader.raft.LastIndex() {
				idle++
			}
		}
		return idle == 2
	})
}

// TestFollowersStoreWhileTheLeaderDoes: an entry waits for one fsync, not for two in turn, and is
// committed when the leader has it too.
func TestFollowersStoreWhileTheLeaderDoes(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c, hooks := startHooked(t)
		leader := c.leader(t)
		proposeOnce(t, c.nodes[leader], "first") // tells the leader what the followers have
		failed := make(chan error, 10)
		wait := func(logs []*raft.Log) error {
			index := logs[len(logs)-1].Index
			if err := whenFollowersHave(c, leader, index); err != nil {
				failed <- err
			}
			if c.nodes[leader].raft.CommitIndex() >= index {
				failed <- fmt.Errorf("entry %d is committed before the leader has stored it", index)
			}
			return nil
		}
		hooks[leader].Store(&wait)
		for i := range 5 {
			untilFollowersIdle(t, c.nodes[leader])
			proposeOnce(t, c.nodes[leader], fmt.Sprint(i))
		}
		select {
		case err := <-failed:
			t.Error(err)
		default:
		}
		for i, f := range c.fsms {
			eventually(t, fmt.Sprintf("n%d has applied all", i+1), func() bool { return f.applied() == 6 })
		}
	})
}

// TestLeaderFailsWhileFollowersStore: the leader's disk fails when the followers have an entry
// already. Its client does not learn whether it was stored, and all nodes have the same log then.
func TestLeaderFailsWhileFollowersStore(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c, hooks := startHooked(t)
		leader := c.leader(t)
		proposeOnce(t, c.nodes[leader], "first")
		fail := func(logs []*raft.Log) error {
			return errors.Join(whenFollowersHave(c, leader, logs[0].Index), errors.New("EIO"))
		}
		untilFollowersIdle(t, c.nodes[leader])
		hooks[leader].Store(&fail)
		done := make(chan outcomeOf, 1)
		if err := c.nodes[leader].Propose(&message{data: []byte("lost?"), done: done}); err != nil {
			t.Fatal(err)
		}
		if o := <-done; !errors.Is(o.err, ErrLeadershipLost) {
			t.Errorf("the client learns %v", o.err)
		}
		next := c.anotherLeader(t, leader)
		proposeOnce(t, c.nodes[next], "last")
		hooks[leader].Store(nil)
		if err := c.nodes[leader].Close(); err != nil && !errors.Is(err, ErrDisk) {
			t.Fatal(err)
		}
		c.reopen(t, leader)
		for i, f := range c.fsms {
			eventually(t, fmt.Sprintf("n%d has applied all", i+1), func() bool {
				// Without a commit timeout, only a new entry repeats a call that has failed.
				return c.nodes[next].applyBarrier() == nil && f.applied() == 3
			})
			f.mu.Lock()
			got := fmt.Sprintf("%s", f.entries)
			f.mu.Unlock()
			if got != "[first lost? last]" {
				t.Errorf("n%d has applied %s", i+1, got)
			}
		}
	})
}

// TestNoNoticeBesideAnEntry: an entry that is sent early carries the commit index, so no notice is due for it.
func TestNoNoticeBesideAnEntry(t *testing.T) {
	_, transport := raft.NewInmemTransport("")
	l := newLink(transport, nil, nil, time.Now)
	l.lease = newLease(time.Second, func() ([]raft.ServerID, bool) { return []raft.ServerID{"n2"}, true })
	stored := &raft.AppendEntriesRequest{Term: 2, PrevLogEntry: 7, LeaderCommitIndex: 6}
	for _, id := range []raft.ServerID{"n2", "learner"} {
		l.notices.begin(id, stored)
		l.notices.end(id, "address", stored, true)
	}
	l.presend(7, []*raft.Log{{Index: 8, Term: 2}})
	if due := l.notices.due(2, 7, false); len(due) != 1 || due[0].id != "learner" {
		t.Errorf("notices %+v, expected one for the node that was not sent the entry", due)
	}
	if due := l.notices.due(2, 7, true); len(due) != 1 || due[0].id != "n2" {
		t.Errorf("urgent notices %+v, expected one: only its answer waits for the follower's FSM", due)
	}
}
