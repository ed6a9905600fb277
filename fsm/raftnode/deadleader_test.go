package raftnode

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/scripts/testkit"

	"github.com/hashicorp/raft"
)

// alive lets nodes know which others listen, as connections do that end with their process.
func alive() func(i int, cfg *Config) {
	var addrs sync.Map
	return func(_ int, cfg *Config) {
		addrs.Store(cfg.NodeID, string(cfg.Transport.LocalAddr()))
		cfg.Streams = streams{connected: func(nodeID string) bool {
			at, _ := addrs.Load(nodeID)
			c, err := testkit.Dial(at.(string))
			if err == nil {
				_ = c.Close()
			}
			return !errors.Is(err, syscall.ECONNREFUSED)
		}}
	}
}

// TestLeadersDieInARow: each time the next leader has everything that was acknowledged, and followers know that the
// former one has ended.
func TestLeadersDieInARow(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, alive())
		for round := range 4 {
			lead := c.leader(t)
			if err := write(c.nodes[lead], fmt.Sprint("round ", round)); err != nil {
				t.Fatal(err)
			}
			term, id := c.nodes[lead].State().Term, serverID(c.configs[lead].NodeID, "test")
			if err := c.nodes[lead].Close(); err != nil {
				t.Fatal(err)
			}
			next := c.leader(t)
			if s := c.nodes[next].State(); s.Term <= term {
				t.Errorf("leader of term %d after %d", s.Term, term)
			}
			if d := c.nodes[next].dead.Load(); d == nil || d.id != id {
				t.Errorf("the next leader knows %+v to have ended, want %s", d, id)
			}
			c.reopen(t, lead)
		}
		eventually(t, "all nodes have all entries", func() bool {
			for _, n := range c.nodes {
				if n.raft.AppliedIndex() != c.nodes[c.leader(t)].raft.LastIndex() {
					return false
				}
			}
			return true
		})
	})
}

// TestSilentLeader: a leader that is paused, or whose disk hangs, sends nothing, but its connections stay open.
// The followers leave it the whole time that Raft gives it.
func TestSilentLeader(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, alive())
		lead := c.leader(t)
		c.nodes[lead].link.shut.Store(true)
		eventually(t, "another leader", func() bool {
			return c.nodes[(lead+1)%3].State().Ready || c.nodes[(lead+2)%3].State().Ready
		})
		for _, n := range c.nodes {
			if d := n.dead.Load(); d != nil {
				t.Errorf("%s found that %s has ended", n.cfg.NodeID, d.id)
			}
		}
	})
}

// cutTransport does not reach one address.
type cutTransport struct {
	*Transport
	cut *atomic.Pointer[raft.ServerAddress]
}

func (t cutTransport) AppendEntries(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse,
) error {
	if at := t.cut.Load(); at != nil && *at == target {
		return syscall.EHOSTUNREACH
	}
	return t.Transport.AppendEntries(id, target, args, resp)
}

// TestLeaderGoneForOneFollower: a firewall rejects packets between the leader and one follower. That
// follower campaigns, and the other one, which has contact with the leader, grants it no pre-vote.
func TestLeaderGoneForOneFollower(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		var cut atomic.Pointer[raft.ServerAddress]
		c := startCluster(t, func(_ int, cfg *Config) {
			cfg.Transport = cutTransport{cfg.Transport.(*Transport), &cut}
			cfg.Streams = streams{connected: func(string) bool { return cut.Load() == nil }}
		})
		lead := c.leader(t)
		leader, behind := c.nodes[lead], c.nodes[(lead+1)%3]
		eventually(t, "it follows", func() bool { return behind.State().LeaderID == leader.cfg.NodeID })
		term, at := leader.State().Term, behind.cfg.Transport.LocalAddr()
		cut.Store(&at)
		for range 3 {
			eventually(t, "it campaigns", func() bool { return behind.State().Role == Candidate })
			if err := write(leader, "meanwhile"); err != nil {
				t.Error(err)
			}
			time.Sleep(behind.cfg.ElectionTimeout) // whatever it does meanwhile
		}
		if d := behind.dead.Load(); d == nil || d.term != term {
			t.Errorf("it did not campaign early: %+v", d)
		}
		cut.Store(nil)
		eventually(t, "it follows again", func() bool { return behind.State().LeaderID == leader.cfg.NodeID })
		if s := leader.State(); !s.Ready || s.Term != term {
			t.Errorf("the leader of term %d was disturbed: %+v", term, s)
		}
	})
}

// TestExpireLeader: Raft's own check would come after one to two hours.
func TestExpireLeader(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, func(_ int, cfg *Config) { cfg.HeartbeatTimeout = time.Hour })
		if err := c.nodes[0].expireLeader(); err != nil {
			t.Fatal(err)
		}
		if lead := c.leader(t); lead != 0 {
			t.Errorf("node %d leads", lead)
		}
		if got := c.nodes[0].raft.ReloadableConfig(); got.HeartbeatTimeout != time.Hour ||
			got.ElectionTimeout != time.Hour {
			t.Errorf("Raft's timeouts have changed: %+v", got)
		}
	})
}

// TestTurns: the followers of a dead leader campaign one after the other, none before the timeout has passed.
func TestTurns(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, nil)
		lead := c.leader(t)
		first, second := c.nodes[(lead+1)%3], c.nodes[(lead+2)%3]
		if second.cfg.NodeID < first.cfg.NodeID {
			first, second = second, first
		}
		eventually(t, "both know the voters", func() bool {
			return len(first.otherVoters()) == 2 && len(second.otherVoters()) == 2
		})
		heard := time.Now()
		for i, n := range []*Node{first, second} {
			n.dead.Store(&deadLeader{id: serverID(c.configs[lead].NodeID, "test"), term: 7, heard: heard})
			from, until := n.turn(8)
			if want := time.Duration(800+200*i) * time.Millisecond; from.Sub(heard) != want || !until.After(from) {
				t.Errorf("%s may ask after %v until %v, want from %v on", n.cfg.NodeID, from.Sub(heard),
					until.Sub(heard),
					want)
			}
			if from, _ := n.turn(9); !from.IsZero() {
				t.Errorf("%s waits in a later term", n.cfg.NodeID)
			}
		}
	})
}

// TestAskInTurn: a candidate waits for its turn, and asks again until the voter's lease for the
// dead leader has expired.
func TestAskInTurn(t *testing.T) {
	for _, c := range []struct {
		name      string
		ordered   bool
		elected   time.Duration // another node, after that time; 0: none
		grants    time.Duration // the voter does from then on; 0: never
		asked     int
		took      time.Duration
		wantError error
	}{
		{name: "no order", asked: 1},
		{"granted at once", true, 0, time.Millisecond, 1, 100 * time.Millisecond, nil},
		{"granted later", true, 0, 130 * time.Millisecond, 3, 140 * time.Millisecond, nil},
		{"never granted", true, 0, 0, 12, 320 * time.Millisecond, nil},
		{"another node was elected", true, 50 * time.Millisecond, 0, 0, 50 * time.Millisecond, errOutrun},
		{"another node was elected later", true, 110 * time.Millisecond, 0, 1, 120 * time.Millisecond, errOutrun},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began, asked := time.Now(), 0
				l := &link{
					turn: func(uint64) (from, until time.Time) {
						if !c.ordered {
							return from, until
						}
						return began.Add(100 * time.Millisecond), began.Add(300 * time.Millisecond)
					},
					outranksRival: func() bool { return false },
					campaigns:     func(uint64) bool { return c.elected == 0 || time.Since(began) < c.elected },
				}
				var resp raft.RequestPreVoteResponse
				err := l.askInTurn(8, &resp, func() error {
					asked++
					resp.Granted = c.grants > 0 && time.Since(began) >= c.grants
					return nil
				})
				if took := time.Since(began); asked != c.asked || took != c.took || !errors.Is(err, c.wantError) {
					t.Errorf("asked %d times in %v: %v; want %d in %v: %v", asked, took, err, c.asked, c.took,
						c.wantError)
				}
				if resp.Granted != (c.grants > 0) {
					t.Errorf("granted: %v", resp.Granted)
				}
			})
		})
	}
}
