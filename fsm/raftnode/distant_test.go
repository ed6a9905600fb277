package raftnode

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"raftmq/scripts/testkit"

	"github.com/hashicorp/raft"
)

// longCalls is a transport that counts the calls with more entries than Raft itself sends.
type longCalls struct {
	*Transport
	count *atomic.Int64
}

func (l longCalls) AppendEntries(
	id raft.ServerID, at raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	if len(args.Entries) > maxAppendEntries {
		l.count.Add(1)
	}
	return l.Transport.AppendEntries(id, at, args, resp)
}

// A member without a vote gets many small entries in one round trip, and its lag is the age of the first that it lacks.
func TestNonvoterGetsManyEntriesInOneCall(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		var long atomic.Int64
		c := startCluster(t, func(_ int, cfg *Config) {
			cfg.Transport = longCalls{cfg.Transport.(*Transport), &long}
		})
		lead := c.leader(t)
		leader, far := c.nodes[lead], (lead+1)%3
		member := Server{ID: c.configs[far].NodeID, Incarnation: "test", RaftAddr: c.addrs[far]}
		if err := leader.RemoveServer(member); err != nil {
			t.Fatal(err)
		}
		if err := leader.AddNonvoter(member); err != nil {
			t.Fatal(err)
		}
		eventually(t, "no lag", func() bool { return leader.Lag(member) == 0 })
		if err := c.nodes[far].Close(); err != nil {
			t.Fatal(err)
		}
		var want []string
		var first time.Time
		before := time.Now()
		for i := range 4 * maxAppendEntries {
			want = append(want, fmt.Sprint("entry ", i))
			if _, _, err := leader.ProposeWait(context.Background(), []byte(want[i])); err != nil {
				t.Fatal(err)
			}
			if i == 0 {
				first = time.Now()
			}
		}
		// The log keeps times in milliseconds at least.
		if least, lag, most := time.Since(first), leader.Lag(member), time.Since(before); lag < least ||
			lag > most+time.Millisecond {
			t.Errorf("the lag is %v, and the first entry is between %v and %v old", lag, least, most)
		}

		long.Store(0)
		c.reopen(t, far)
		eventually(t, "the member has applied all entries in order", func() bool {
			f := c.fsms[far]
			f.mu.Lock()
			defer f.mu.Unlock()
			return slices.EqualFunc(f.entries, want, func(got []byte, want string) bool { return string(got) == want })
		})
		eventually(t, "no lag", func() bool { return leader.Lag(member) == 0 })
		if long.Load() == 0 {
			t.Errorf("no call had more than %d entries", maxAppendEntries)
		}
	})
}
