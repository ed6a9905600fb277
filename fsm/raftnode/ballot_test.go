package raftnode

import (
	"fmt"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/scripts/testkit"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// TestVoteOfAStranger: each case is one round of answers in order; stranger marks those of a node that has
// taken the asked node's place.
func TestVoteOfAStranger(t *testing.T) {
	type answer struct {
		asked    string
		stranger bool
		granted  bool
		counts   bool
	}
	for name, answers := range map[string][]answer{
		"no stranger":                     {{"n2", false, true, true}, {"n3", false, false, false}},
		"a stranger and a refusal":        {{"n2", true, true, false}, {"n3", false, false, false}},
		"a refusal and a stranger":        {{"n3", false, false, false}, {"n2", true, true, false}},
		"a stranger and a grant":          {{"n2", true, true, true}, {"n3", false, true, true}},
		"two strangers":                   {{"n2", true, true, false}, {"n3", true, true, false}},
		"a stranger refuses":              {{"n2", true, false, false}, {"n3", false, true, true}},
		"a stranger, the other is silent": {{"n2", true, true, false}},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := newBallots(func() []raft.ServerID {
				return []raft.ServerID{"n2", "n3"}
			}, time.Second, hclog.NewNullLogger())
			for _, pre := range []bool{false, true} {
				// The round before leaves nothing behind.
				b.counts(pre, 6, "n2", []byte("n2"), true)
				b.counts(pre, 6, "n3", []byte("n3"), true)
				got := make([]bool, len(answers))
				for i, a := range answers {
					go func() {
						time.Sleep(time.Duration(i) * time.Millisecond)
						answered := a.asked
						if a.stranger {
							answered += "'"
						}
						got[i] = b.counts(pre, 7, raft.ServerID(a.asked), []byte(answered), a.granted)
					}()
				}
				time.Sleep(2 * time.Second)
				synctest.Wait()
				for i, a := range answers {
					if got[i] != a.counts {
						t.Errorf("%s: answer %d of %s counts: %v", name, i, a.asked, got[i])
					}
				}
			}
		})
	}
}

// wipe makes node i, which has been closed, a node without data at the same address.
func (c *testCluster) wipe(tb testing.TB, i int, incarnation string) {
	tb.Helper()
	dir := tb.TempDir()
	snaps, err := raft.NewFileSnapshotStoreWithLogger(filepath.Join(dir, "snapshots"), 2, hclog.NewNullLogger())
	if err != nil {
		tb.Fatal(err)
	}
	c.configs[i].Log.Dir = filepath.Join(dir, "raft")
	c.configs[i].Snapshots, c.configs[i].Incarnation = snaps, incarnation
}

func (c *testCluster) close(tb testing.TB, i int) {
	tb.Helper()
	if err := c.nodes[i].Close(); err != nil {
		tb.Fatal(err)
	}
}

// TestWipedNodeDoesNotVoteForALaggard is F57's amnesia: an entry is committed by the leader and one
// follower; that follower is wiped, the leader is down. The third node lacks the entry and must not
// lead with the help of the wiped one.
func TestWipedNodeDoesNotVoteForALaggard(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, nil)
		lead := c.leader(t)
		wiped, late := (lead+1)%3, (lead+2)%3
		c.close(t, late)
		m := &message{data: []byte("acknowledged"), done: make(chan outcomeOf, 1)}
		if err := c.nodes[lead].Propose(m); err != nil {
			t.Fatal(err)
		}
		if o := <-m.done; o.err != nil {
			t.Fatal(o.err)
		}
		c.close(t, lead)
		c.close(t, wiped)
		former := c.server(wiped)
		c.wipe(t, wiped, "new")
		c.reopen(t, wiped)
		c.reopen(t, late)

		// The node that lags asks again and again, and is not elected.
		deadline := time.Now().Add(5 * time.Second)
		for time.Now().Before(deadline) {
			for _, i := range []int{wiped, late} {
				if s := c.nodes[i].State(); s.Role == Leader || s.LeaderID != "" {
					t.Fatalf("%s leads in term %d without the acknowledged entry", s.LeaderID, s.Term)
				}
			}
			time.Sleep(10 * time.Millisecond)
		}
		// The one that has it comes back, and leads with the laggard's vote.
		c.reopen(t, lead)
		if got := c.leader(t); got != lead {
			t.Fatalf("n%d leads", got+1)
		}
		// The wiped node gets the log as a new member.
		if err := c.nodes[lead].RemoveServer(former); err != nil {
			t.Fatal(err)
		}
		if err := c.nodes[lead].AddNonvoter(c.server(wiped)); err != nil {
			t.Fatal(err)
		}
		eventually(t, "the entry is everywhere", func() bool {
			for _, f := range c.fsms {
				f.mu.Lock()
				found := len(f.entries) > 0 && string(f.entries[len(f.entries)-1]) == "acknowledged"
				f.mu.Unlock()
				if !found {
					return false
				}
			}
			return true
		})
	})
}

// Two of three nodes have lost their data: the third may have missed what they had acknowledged, so it leads only after
// an operator has accepted that (F57). One that is still there with its data is enough.
func TestMajorityWithoutItsData(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, nil)
		lead := c.leader(t)
		m := &message{data: []byte("kept"), done: make(chan outcomeOf, 1)}
		if err := c.nodes[lead].Propose(m); err != nil {
			t.Fatal(err)
		}
		if o := <-m.done; o.err != nil {
			t.Fatal(o.err)
		}
		for i := range c.nodes {
			c.close(t, i)
		}
		for i := range c.nodes {
			if i != lead {
				c.wipe(t, i, fmt.Sprint("new", i))
				c.reopen(t, i)
			}
		}
		c.reopen(t, lead)
		left := c.nodes[lead]
		eventually(t, "it says what is lost", func() bool {
			if left.State().Ready {
				t.Fatal("it leads")
			}
			return left.LostMajority() != nil
		})
		lost := left.LostMajority()
		if len(lost.Nodes) != 2 || lost.LastIndex != left.raft.LastIndex() ||
			time.Since(lost.LastTime).Abs() > time.Hour {
			t.Errorf("%+v", lost)
		}
		c.close(t, lead)
		stopped := c.configs[lead]
		if _, err := Recover(stopped.Log.Dir, stopped.Snapshots, stopped.NodeID, stopped.Incarnation, nil); err != nil {
			t.Fatal(err)
		}
		c.reopen(t, lead)
		if got := c.leader(t); got != lead {
			t.Fatalf("n%d leads", got+1)
		}
		if lost := c.nodes[lead].LostMajority(); lost != nil {
			t.Errorf("it leads, and says %+v", lost)
		}
	})
}

// A candidate of five needs three votes; with fewer than three strangers, one of the other nodes
// has each committed entry.
func TestStrangersAmongFive(t *testing.T) {
	for strangers, counts := range map[int]bool{1: true, 2: true, 3: false, 4: false} {
		synctest.Test(t, func(t *testing.T) {
			voters := []raft.ServerID{"n2", "n3", "n4", "n5"}
			b := newBallots(func() []raft.ServerID { return voters }, time.Second, hclog.NewNullLogger())
			var got [4]bool
			for i, id := range voters {
				answered := string(id)
				if i < strangers {
					answered += "'"
				}
				go func() { got[i] = b.counts(false, 7, id, []byte(answered), true) }()
			}
			synctest.Wait()
			if got[0] != counts || !got[3] && strangers < 4 || (len(b.lostMajority()) == 0) != counts {
				t.Errorf("%d strangers: counted %v, lost %v", strangers, got, b.lostMajority())
			}
		})
	}
}

// TestLostMajorityThatIsBack: nodes that seemed to have lost their data, since they had changed places, answer for
// themselves: an operator must not be asked to accept a loss.
func TestLostMajorityThatIsBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBallots(func() []raft.ServerID { return []raft.ServerID{"n2", "n3"} }, time.Second,
			hclog.NewNullLogger())
		go b.counts(true, 7, "n2", []byte("n3"), true)
		go b.counts(true, 7, "n3", []byte("n2"), true)
		synctest.Wait()
		if len(b.lostMajority()) != 2 {
			t.Fatalf("lost: %v", b.lostMajority())
		}
		if b.counts(true, 8, "n2", []byte("n2"), false); b.lostMajority() != nil {
			t.Errorf("lost: %v", b.lostMajority())
		}
	})
}
