package raftnode

import (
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

// TestHandOverLosesNothingInFlight: messages are written while leadership moves. What was accepted is
// committed and answered; nothing ends with an unknown outcome, and nothing with a refusal after it
// was taken.
func TestHandOverLosesNothingInFlight(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, nil)
		c.leader(t)
		var stop atomic.Bool
		var wg sync.WaitGroup
		var stored, refused atomic.Int64
		for range 8 {
			wg.Go(func() {
				done := make(chan outcomeOf, 1)
				for !stop.Load() {
					took := false
					for _, n := range c.nodes {
						err := n.Propose(&message{data: []byte("m"), done: done})
						if errors.Is(err, ErrNotLeader) {
							refused.Add(1)
							continue
						}
						if err != nil {
							t.Errorf("propose: %v", err)
							return
						}
						took = true
						if o := <-done; o.err != nil {
							t.Errorf("taken, then: %v", o.err)
							return
						}
						stored.Add(1)
					}
					if !took {
						time.Sleep(time.Millisecond) // as the broker holds a write that finds no leader
					}
				}
			})
		}
		for range 6 {
			before := stored.Load()
			from := c.leader(t)
			eventually(t, "load", func() bool { return stored.Load() > before+50 })
			eventually(t, "leadership moves", func() bool {
				err := c.nodes[from].TransferLeadershipTo("")
				return err == nil || errors.Is(err, ErrNotLeader)
			})
			eventually(t, "another leader", func() bool {
				for i, n := range c.nodes {
					if i != from && n.State().Ready {
						return true
					}
				}
				return c.nodes[from].State().Ready // an election gave it back
			})
		}
		stop.Store(true)
		wg.Wait()
		t.Logf("%d stored, %d refused before they were taken", stored.Load(), refused.Load())
	})
}

// TestHandOverThatFails: the named node is gone. This one takes writes again.
func TestHandOverThatFails(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, nil)
		leader := c.leader(t)
		gone := (leader + 1) % 3
		if err := c.nodes[gone].Close(); err != nil {
			t.Fatal(err)
		}
		if err := c.nodes[leader].TransferLeadershipTo(c.configs[gone].NodeID); err == nil {
			t.Fatal("leadership went to a node that is gone")
		}
		eventually(t, "writes are taken again", func() bool {
			done := make(chan outcomeOf, 1)
			for _, n := range c.nodes {
				if n != c.nodes[gone] && n.Propose(&message{data: []byte("m"), done: done}) == nil {
					return (<-done).err == nil
				}
			}
			return false
		})
	})
}

// write proposes on one node and reports what became of it.
func write(n *Node, text string) error {
	done := make(chan outcomeOf, 1)
	if err := n.Propose(&message{data: []byte(text), done: done}); err != nil {
		return err
	}
	return (<-done).err
}

// TestTransferToAFollowerThatIsBehind: it is refused, and the leader takes writes all the time.
func TestTransferToAFollowerThatIsBehind(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		faults := []*storeFault{{}, {}, {}}
		c := startCluster(t, func(i int, cfg *Config) {
			cfg.DiskStallTimeout = -1
			cfg.Log.Wrap = func(s raftlog.Entries) raftlog.Entries { return &badStore{s, faults[i]} }
		})
		from := c.leader(t)
		leader, slow := c.nodes[from], (from+1)%3
		// A follower that has not answered yet cannot take over either, but only until its answer arrives.
		eventually(t, "the follower has the whole log", func() bool {
			id := serverID(c.configs[slow].NodeID, c.configs[slow].Incarnation)
			return leader.link.contactOf(id).last >= leader.raft.LastIndex()
		})
		hang := make(chan struct{})
		faults[slow].hang.Store(&hang)
		defer func() {
			faults[slow].hang.Store(nil)
			close(hang)
		}()
		if err := write(leader, "one that it lacks"); err != nil {
			t.Fatal(err)
		}
		eventually(t, "the follower is behind", func() bool {
			return leader.CanTakeOver(c.configs[slow].NodeID) != nil
		})
		transferred := make(chan error, 1)
		go func() { transferred <- leader.TransferLeadershipTo(c.configs[slow].NodeID) }()
		for writes := 0; ; writes++ {
			if err := write(leader, fmt.Sprint(writes)); err != nil {
				t.Fatalf("write %d during the transfer: %v", writes, err)
			}
			select {
			case err := <-transferred:
				if !errors.Is(err, ErrNoSuccessor) || writes == 0 {
					t.Errorf("after %d writes: %v", writes, err)
				}
			default:
				continue
			}
			break
		}
		// Without a name the other follower is chosen.
		if err := leader.TransferLeadershipTo(""); err != nil {
			t.Fatal(err)
		}
		eventually(t, "the follower that is not behind leads", func() bool {
			return c.nodes[(from+2)%3].State().Ready
		})
	})
}

// pausedPeers is a transport whose peers are paused when they are asked to campaign.
type pausedPeers struct {
	*Transport
	until chan struct{}
}

func (p pausedPeers) TimeoutNow(
	raft.ServerID, raft.ServerAddress, *raft.TimeoutNowRequest, *raft.TimeoutNowResponse,
) error {
	<-p.until
	return errInjected
}

// TestTransferToANodeThatPauses: the leader takes writes again although the target never answers.
func TestTransferToANodeThatPauses(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		until := make(chan struct{})
		defer close(until)
		c := startCluster(t, func(_ int, cfg *Config) {
			cfg.HeartbeatTimeout = 2 * time.Second
			cfg.Transport = pausedPeers{cfg.Transport.(*Transport), until}
		})
		leader := c.nodes[c.leader(t)]
		term := leader.State().Term
		if err := leader.TransferLeadershipTo(""); err == nil {
			t.Fatal("leadership went to a node that is paused")
		}
		if leader.lease.holds(term) {
			t.Error("the lease holds although voters may obey the target yet")
		}
		eventually(t, "writes are taken again", func() bool { return leader.State().Ready })
		if err := write(leader, "after"); err != nil || leader.State().Term != term {
			t.Errorf("in term %d, then %d: %v", term, leader.State().Term, err)
		}
	})
}

// TestTransferWithoutAnotherVoter: it does not wait for one.
func TestTransferWithoutAnotherVoter(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, nil)
		leader := c.nodes[c.leader(t)]
		for _, n := range c.nodes {
			if n == leader {
				continue
			}
			if err := leader.RemoveServer(Server{ID: n.cfg.NodeID, Incarnation: "test"}); err != nil {
				t.Fatal(err)
			}
		}
		if err := leader.handOver("", time.Hour); !errors.Is(err, ErrNoSuccessor) {
			t.Error(err)
		}
		if err := write(leader, "after"); err != nil {
			t.Error(err)
		}
	})
}

// TestLateRequestToTakeOver: a node that was paused finds an old request to take over leadership when it continues. The
// voters would elect it, whatever they have promised to the present leader. So it obeys only that leader, and
// only for the term that it leads now: it may have led before.
func TestLateRequestToTakeOver(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, func(_ int, cfg *Config) {
			cfg.Receive = func(context.Context, string, []byte) error { return nil }
		})
		lead := c.leader(t)
		leader, other, paused := c.nodes[lead], c.nodes[(lead+1)%3], c.nodes[(lead+2)%3]
		moveTo := func(from, to *Node) uint64 {
			eventually(t, "leadership moves to "+to.cfg.NodeID, func() bool {
				_ = from.handOver(to.cfg.NodeID, successorTimeout)
				return to.State().Ready
			})
			return to.State().Term
		}
		before := leader.State().Term
		moveTo(leader, other)
		now := moveTo(other, leader)
		eventually(t, "the paused node follows", func() bool {
			s := paused.State()
			return s.LeaderID == leader.cfg.NodeID && s.Term == now
		})
		for _, late := range []struct {
			from *Node
			term uint64
		}{{other, now}, {other, before + 1}, {leader, before}} {
			if err := takeOver(late.from, paused, late.term); err == nil {
				t.Errorf("it obeys %s of term %d in term %d", late.from.cfg.NodeID, late.term, now)
			}
		}
		if s := leader.State(); !s.Ready || s.Term != now {
			t.Errorf("the leader was disturbed: %+v", s)
		}
		if err := takeOver(leader, paused, now); err != nil {
			t.Errorf("it does not obey its leader: %v", err)
		}
	})
}

// takeOver asks a node to take over leadership as a leader of a term does.
func takeOver(from, to *Node, term uint64) error {
	request := &raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{
		ProtocolVersion: raft.ProtocolVersionMax,
		ID:              []byte(serverID(from.cfg.NodeID, from.cfg.Incarnation)),
	}}
	return from.cfg.Transport.TimeoutNow(serverID(to.cfg.NodeID, to.cfg.Incarnation), to.cfg.Transport.LocalAddr(),
		nameTerm(request, term), &raft.TimeoutNowResponse{})
}

// TestChosenForOneTerm: Raft may have learned of a later term, with another lease, after this node has
// accepted its leader's request.
func TestChosenForOneTerm(t *testing.T) {
	for term, want := range map[uint64]bool{7: false, 8: true, 9: false} {
		args := &raft.RequestVoteRequest{Term: term, LeadershipTransfer: true}
		if got := chosenIn(7, args).LeadershipTransfer; got != want {
			t.Errorf("chosen in term 7, a vote in term %d overrides leases: %v", term, got)
		}
		if !args.LeadershipTransfer {
			t.Error("the request belongs to Raft, which sends it to other nodes too")
		}
	}
}
