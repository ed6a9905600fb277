package raftnode

import (
	"errors"
	"sync"
	"testing"

	"raftmq/scripts/testkit"
)

// What a leader has checked before it proposed, such as that a send is no duplicate, holds only in that term.
func TestCommandOfAnEarlierTermIsRefused(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		stalled := make(chan struct{})
		resume := sync.OnceFunc(func() { close(stalled) })
		c := startCluster(t, func(_ int, cfg *Config) {
			cfg.Compress = func(entry []byte) []byte { <-stalled; return entry }
		})
		defer resume()
		n := c.nodes[c.leader(t)]
		propose := func() *message {
			m := &message{[]byte("x"), make(chan outcomeOf, 1)}
			if err := n.Propose(m); err != nil {
				t.Fatal(err)
			}
			return m
		}
		taken := propose()
		eventually(t, "the entry is on its way to Raft", func() bool { return n.Stats().Entries == 1 })
		waiting := propose()
		// The node's own transfer would wait for the commands.
		if err := n.raft.LeadershipTransfer().Error(); err != nil {
			t.Fatal(err)
		}
		eventually(t, "the node has stopped leading", func() bool { return !n.State().Ready })
		other := c.nodes[c.leader(t)]
		if err := other.TransferLeadershipTo(n.cfg.NodeID); err != nil {
			t.Fatal(err)
		}
		eventually(t, "the first node leads again", func() bool { return n.State().Ready })
		later := propose()
		resume()
		for _, m := range []*message{taken, waiting} {
			if err := (<-m.done).err; !errors.Is(err, ErrNotLeader) {
				t.Errorf("a command of the earlier term: %v", err)
			}
		}
		if err := (<-later.done).err; err != nil {
			t.Errorf("a command of this term: %v", err)
		}
	})
}
