package raftnode

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"raftmq/scripts/testkit"

	"github.com/hashicorp/raft"
)

const callTime = 600 * time.Microsecond

// wire is the way to one node, on which a replication call takes callTime and the extra time.
type wire struct{ calls, extra atomic.Int64 }

type wiredTransport struct {
	*raft.InmemTransport
	wires *[3]wire
}

func (t wiredTransport) AppendEntries(
	id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	if w := &t.wires[id[1]-'1']; lastOf(args) > 0 {
		w.calls.Add(1)
		time.Sleep(callTime + time.Duration(w.extra.Load()))
	}
	return t.InmemTransport.AppendEntries(id, target, args, resp)
}

// wiredCluster has a leader, a follower that responds first, and a follower with a lower id that responds later. The
// followers can change roles when one of Raft's periodic calls delays the first follower.
type wiredCluster struct {
	*testCluster
	wires             [3]wire
	lead, first, late int
	leaderEnded       atomic.Bool
}

func startWiredCluster(t *testing.T) *wiredCluster {
	t.Helper()
	c := &wiredCluster{}
	var transports []*raft.InmemTransport
	c.testCluster = startCluster(t, func(_ int, cfg *Config) {
		cfg.GatherSenders = true
		cfg.Log.Entries = memoryEntries{raft.NewInmemStore()}
		// The usual network of these tests has random delays.
		addr, own := raft.NewInmemTransport(cfg.Transport.LocalAddr())
		_ = cfg.Transport.(raft.WithClose).Close()
		for _, other := range transports {
			own.Connect(other.LocalAddr(), other)
			other.Connect(addr, own)
		}
		transports = append(transports, own)
		cfg.Transport = wiredTransport{own, &c.wires}
		cfg.Streams = streams{connected: func(string) bool { return !c.leaderEnded.Load() }}
	})
	c.lead = c.leader(t)
	c.late = min((c.lead+1)%3, (c.lead+2)%3)
	c.first = 3 - c.lead - c.late
	c.wires[c.late].extra.Store(int64(callTime / 10))
	c.write(t, 50)
	return c
}

type memoryEntries struct{ *raft.InmemStore }

func (memoryEntries) Close() error { return nil }

// write sends commands one after the other, and returns the simulated time that they took.
func (c *wiredCluster) write(t *testing.T, commands int) time.Duration {
	began := time.Now()
	for range commands {
		if err := write(c.nodes[c.lead], "text"); err != nil {
			t.Error(err)
		}
	}
	return time.Since(began)
}

func (c *wiredCluster) lacks(i int) uint64 {
	return c.nodes[c.lead].raft.LastIndex() - c.nodes[i].raft.LastIndex()
}

func TestSurplusFollowerGetsAllEntriesInFewerCalls(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startWiredCluster(t)
		c.wires[c.first].calls.Store(0)
		c.wires[c.late].calls.Store(0)
		if took := c.write(t, 200); took > 230*callTime {
			t.Errorf("200 commits took %v, and a call takes %v", took, callTime)
		}
		if calls := c.wires[c.first].calls.Load() + c.wires[c.late].calls.Load(); calls > 280 {
			t.Errorf("the two followers got %d calls for 200 entries", calls)
		}
		time.Sleep(surplusInterval + 2*callTime)
		if lacks := c.lacks(c.first) + c.lacks(c.late); lacks > 0 {
			t.Errorf("a follower still lacks %d entries", lacks)
		}
	})
}

func TestSurplusFollowerTakesOverFromAStalledFollower(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startWiredCluster(t)
		c.wires[c.first].extra.Store(int64(200 * time.Millisecond))
		if took := c.write(t, 50); took > surplusInterval+60*callTime {
			t.Errorf("50 commits took %v, and a call takes %v", took, callTime)
		}
		time.Sleep(time.Second)
	})
}

func TestAdministrationDoesNotWaitForAPostponedCall(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startWiredCluster(t)
		for commands := range 10 {
			c.write(t, commands)
			began := time.Now()
			c.nodes[c.lead].awaitFollowers(t.Context())
			if took := time.Since(began); took > 4*callTime || c.lacks(c.late) > 0 {
				t.Errorf("after %v, the later follower lacks %d entries", took, c.lacks(c.late))
			}
		}
	})
}

// The follower that lacks entries has the first turn if the leader's process ends, and a random turn otherwise.
func TestSurplusFollowerDoesNotDelayTheElection(t *testing.T) {
	t.Parallel()
	for try := range 10 {
		ends := try == 0
		t.Run(fmt.Sprint("process ends: ", ends), func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				c := startWiredCluster(t)
				c.wires[c.late].extra.Store(int64(50 * time.Millisecond))
				c.write(t, 30)
				c.nodes[c.lead].link.shut.Store(true)
				c.leaderEnded.Store(ends)
				first, late := c.nodes[c.first].raft, c.nodes[c.late].raft
				var bothCampaign time.Duration
				for first.State() != raft.Leader && late.State() != raft.Leader && bothCampaign < time.Minute {
					if first.State() == raft.Candidate && late.State() == raft.Candidate {
						bothCampaign += time.Millisecond
					}
					time.Sleep(time.Millisecond)
				}
				if first.State() != raft.Leader || bothCampaign > 2*repeatPreVote {
					t.Errorf("the follower with all entries is %v after both have campaigned for %v", first.State(),
						bothCampaign)
				}
				eventually(t, "the new leader takes writes", func() bool { return c.nodes[c.first].State().Ready })
			})
		})
	}
}

func TestSlowCallsToTheSurplusFollowerAreSavedToo(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := startWiredCluster(t)
		for i := range c.wires {
			c.wires[i].extra.Add(int64(surplusInterval))
			c.wires[i].calls.Store(0)
		}
		const commands = 200
		c.write(t, commands)
		if calls := c.wires[c.first].calls.Load() + c.wires[c.late].calls.Load(); calls > commands*3/2 {
			t.Errorf("%d entries took %d calls", commands, calls)
		}
	})
}
