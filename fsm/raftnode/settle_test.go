package raftnode

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"raftmq/scripts/testkit"

	"github.com/hashicorp/raft"
)

// slowFSM takes its time for each batch.
type slowFSM struct {
	logFSM
	last atomic.Uint64
}

func (f *slowFSM) Apply(l *raft.Log) any { return f.ApplyBatch([]*raft.Log{l})[0] }

func (f *slowFSM) ApplyBatch(logs []*raft.Log) []any {
	time.Sleep(5 * time.Millisecond)
	defer f.last.Store(logs[len(logs)-1].Index)
	return f.logFSM.ApplyBatch(logs)
}

// Who waits for a command finds followers that have applied it, and not only heard that it is committed.
func TestFollowersHaveAppliedWhatProposeWaitReturned(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		var fsms [3]*slowFSM
		c := startCluster(t, func(i int, cfg *Config) {
			fsms[i] = &slowFSM{}
			cfg.FSM, cfg.FSMApplied = fsms[i], fsms[i].last.Load
			cfg.Receive = func(context.Context, string, []byte) error { return nil }
		})
		leader := c.leader(t)
		eventually(t, "both followers are in touch", func() bool {
			return len(c.nodes[leader].link.answering(c.nodes[leader].otherVoters(), time.Second)) == 2
		})
		const rounds = 50
		late := 0
		for range rounds {
			if _, _, err := c.nodes[leader].ProposeWait(context.Background(), []byte("x")); err != nil {
				t.Fatal(err)
			}
			for _, f := range fsms {
				if f.last.Load() < fsms[leader].last.Load() {
					late++
				}
			}
		}
		if late > 0 {
			t.Errorf("%d times a follower had not applied what was answered", late)
		}
	})
}

// The slower follower gets an entry together with its commit index, and responds before it has applied the entry.
func TestEntriesDoNotConfirmAnAwaitedCommit(t *testing.T) {
	c, follower := newCommitNotices(), []raft.ServerID{"n2"}
	deliver := func(args *raft.AppendEntriesRequest) {
		c.begin("n2", args)
		c.end("n2", "address", args, true)
	}
	c.hurry(8)
	_, changed := c.lacking(follower, 1, 8)
	entries := []*raft.Log{{Index: 8, Term: 1}}
	deliver(&raft.AppendEntriesRequest{Term: 1, PrevLogEntry: 7, Entries: entries, LeaderCommitIndex: 8})
	select {
	case <-changed:
	default:
		t.Error("the waiter does not learn that the follower has the entry")
	}
	if lacks, _ := c.lacking(follower, 1, 8); !lacks {
		t.Error("the response to an entry has ended the wait")
	}
	notices := append(c.due(1, 8, true), c.due(1, 8, true)...)
	if len(notices) != 1 {
		t.Fatalf("%d notices are due, want 1", len(notices))
	}
	deliver(&notices[0].args)
	if lacks, _ := c.lacking(follower, 1, 8); lacks {
		t.Error("the response to a request without entries has not ended the wait")
	}
}
