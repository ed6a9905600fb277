package raftnode

import (
	"fmt"
	"slices"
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
		third := Server{
			ID:          c.configs[promoted].NodeID,
			Incarnation: c.configs[promoted].Incarnation,
			RaftAddr:    c.addrs[promoted],
		}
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

		for began := time.Now(); time.Since(began) < time.Minute; time.Sleep(10 * time.Millisecond) {
			if s := c.nodes[late].State(); s.LeaderID != "" {
				t.Fatalf("%s leads in term %d without the acknowledged entry", s.LeaderID, s.Term)
			}
		}
		lost := c.nodes[late].LostMajority()
		if lost == nil || !slices.Equal(lost.Nodes, []string{c.configs[wiped].NodeID}) ||
			!slices.Equal(lost.Nonvoters, []string{third.ID}) {
			t.Errorf("the node reports %+v, want the wiped node and the node that may have been promoted", lost)
		}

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

func TestStrangersBesideANonvoter(t *testing.T) {
	for _, c := range []struct {
		voters, strangers   int
		hasNonvoter, counts bool
	}{
		{2, 1, false, true}, {2, 1, true, false},
		{3, 1, true, true}, {3, 2, true, false},
		{4, 1, true, true}, {4, 2, false, true}, {4, 2, true, false},
		{5, 2, true, true}, {5, 3, true, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			var others []raft.ServerID
			for i := 2; i <= c.voters; i++ {
				others = append(others, raft.ServerID(fmt.Sprint("n", i)))
			}
			b := newBallots(func() []raft.ServerID { return others }, time.Second, hclog.NewNullLogger())
			if c.hasNonvoter {
				b.nonvoters = func() []string { return []string{"n9"} }
			}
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
