package raftnode

import (
	"testing"
	"time"

	"raftmq/scripts/testkit"
)

// A wiped node has forgotten its term. Its former self may have elected the node that is down, and a leader that was
// paused meanwhile sees exactly what this leader sees.
func TestWipedNodeCommitsNothingForItsFormerSelf(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, nil)
		lead := c.leader(t)
		wiped, down := (lead+1)%3, (lead+2)%3
		c.close(t, down)
		c.close(t, wiped)
		c.wipe(t, wiped, "new")
		c.reopen(t, wiped)
		if err := write(c.nodes[lead], "unsafe"); err == nil {
			t.Fatal("an entry is committed with the copy of a wiped node")
		}

		c.reopen(t, down)
		eventually(t, "the two nodes with data commit an entry", func() bool {
			return write(c.nodes[c.leader(t)], "safe") == nil
		})
	})
}

// The empty node may only lack its mount. Its former data would then elect the node that is down.
func TestWipedNodeCommitsNothingAfterItHasVoted(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, nil)
		for i := range c.nodes {
			c.close(t, i)
		}
		const wiped = 2
		c.wipe(t, wiped, "new")
		for i := range c.nodes {
			c.reopen(t, i)
		}
		lead := c.leader(t)
		time.Sleep(time.Minute)
		c.close(t, 1-lead)
		if err := write(c.nodes[lead], "unsafe"); err == nil {
			t.Error("an entry is committed with the copy of a wiped node")
		}
	})
}

// Two voters have no majority without the wiped node, so its copies must count once it has voted for the leader.
func TestOneOfTwoVotersIsWiped(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, nil)
		lead := c.leader(t)
		wiped, removed := (lead+1)%3, (lead+2)%3
		if err := c.nodes[lead].RemoveServer(c.server(removed)); err != nil {
			t.Fatal(err)
		}
		c.close(t, removed)
		term := c.nodes[lead].State().Term
		for _, incarnation := range []string{"second", "third"} {
			c.close(t, wiped)
			c.wipe(t, wiped, incarnation)
			c.reopen(t, wiped)
			eventually(t, "the wiped node elects the leader for a new term", func() bool {
				s := c.nodes[lead].State()
				return s.Ready && s.Term > term
			})
			term = c.nodes[lead].State().Term
			time.Sleep(time.Minute)
			if err := write(c.nodes[lead], incarnation); err != nil || c.nodes[lead].State().Term != term {
				t.Fatalf("in term %d, after term %d: %v", c.nodes[lead].State().Term, term, err)
			}
		}
	})
}
