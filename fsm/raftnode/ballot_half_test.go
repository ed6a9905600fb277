package raftnode

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/scripts/testkit"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// The leader promotes a third voter, commits entries with it, and is wiped. The node that has missed the promotion
// still counts two voters, so the wiped node's vote looks unanimous to it.
func TestWipedNodeDoesNotVoteForANodeThatMissedAPromotion(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, nil)
		wiped := c.leader(t)
		promoted, late := (wiped+1)%3, (wiped+2)%3
		third := c.server(promoted)
		for _, change := range []func(Server) error{c.nodes[wiped].RemoveServer, c.nodes[wiped].AddNonvoter} {
			if err := change(third); err != nil {
				t.Fatal(err)
			}
		}
		c.close(t, late)
		if err := c.nodes[wiped].AddVoter(third); err != nil {
			t.Fatal(err)
		}
		if err := write(c.nodes[wiped], "acknowledged"); err != nil {
			t.Fatal(err)
		}
		c.close(t, wiped)
		c.close(t, promoted)
		c.wipe(t, wiped, "new")
		c.reopen(t, wiped)
		c.reopen(t, late)

		c.staysWithoutLeader(t, late)

		c.reopen(t, promoted)
		if got := c.leader(t); got != promoted {
			t.Fatalf("n%d leads, want n%d", got+1, promoted+1)
		}
		eventually(t, "the node that lagged has the entry", func() bool {
			f := c.fsms[late]
			f.mu.Lock()
			defer f.mu.Unlock()
			return len(f.entries) > 0 && string(f.entries[len(f.entries)-1]) == "acknowledged"
		})
	})
}

// The leader's removal of a voter is never committed, so the other two nodes may have gone on as three voters.
func TestWipedNodeDoesNotVoteAfterAnUncommittedRemoval(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, nil)
		lead := c.leader(t)
		wiped, removed := (lead+1)%3, (lead+2)%3
		c.close(t, removed)
		c.close(t, wiped)
		if err := c.nodes[lead].RemoveServer(c.server(removed)); err == nil {
			t.Fatal("the removal is committed without a majority")
		}
		c.wipe(t, wiped, "new")
		c.reopen(t, wiped)
		c.staysWithoutLeader(t, lead)
	})
}

// A follower cannot know whether the leader has changed the members before it was wiped.
func TestWipedLeaderOfTwoDoesNotVoteForItsFollower(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, nil)
		wiped := c.leader(t)
		follower, removed := (wiped+1)%3, (wiped+2)%3
		if err := c.nodes[wiped].RemoveServer(c.server(removed)); err != nil {
			t.Fatal(err)
		}
		c.close(t, removed)
		eventually(t, "the follower knows that the removal is committed", func() bool {
			return c.nodes[follower].raft.CommitIndex() == c.nodes[wiped].raft.LastIndex()
		})
		c.close(t, wiped)
		c.wipe(t, wiped, "new")
		c.reopen(t, wiped)
		c.staysWithoutLeader(t, follower)
	})
}

func (c *testCluster) server(i int) Server {
	return Server{ID: c.configs[i].NodeID, Incarnation: c.configs[i].Incarnation, RaftAddr: c.addrs[i]}
}

// staysWithoutLeader checks that node i finds half of its voters wiped, and that no node leads it a minute later.
func (c *testCluster) staysWithoutLeader(t *testing.T, i int) {
	t.Helper()
	time.Sleep(time.Minute)
	if s := c.nodes[i].State(); s.LeaderID != "" {
		t.Fatalf("%s leads in term %d, although it may lack acknowledged entries", s.LeaderID, s.Term)
	}
	if lost := c.nodes[i].LostMajority(); lost == nil || len(lost.Nodes) != 1 {
		t.Errorf("the node reports %+v, want the wiped node as half of the voters", lost)
	}
}

func TestStrangersForHalfOfTheVoters(t *testing.T) {
	for _, c := range []struct {
		voters, strangers int
		isCurrent, counts bool
	}{
		{2, 1, true, true}, {2, 1, false, false},
		{3, 1, false, true}, {3, 2, true, false},
		{4, 1, false, true}, {4, 2, true, false}, {4, 3, true, false},
		{5, 2, false, true}, {5, 3, true, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			var others []raft.ServerID
			for i := 2; i <= c.voters; i++ {
				others = append(others, raft.ServerID(fmt.Sprint("n", i)))
			}
			b := newBallots(func() []raft.ServerID { return others }, time.Second, hclog.NewNullLogger())
			b.isCurrent = func() bool { return c.isCurrent }
			counted := make([]bool, len(others))
			for i, id := range others {
				answered := string(id)
				if i < c.strangers {
					answered += "'"
				}
				go func() { counted[i] = b.counts(false, 7, id, []byte(answered), true) }()
			}
			synctest.Wait()
			if counted[0] != c.counts || (b.lostMajority() == nil) != c.counts {
				t.Errorf("%+v: counted %v, lost %v", c, counted, b.lostMajority())
			}
		})
	}
}
