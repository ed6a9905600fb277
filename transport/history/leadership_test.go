package history

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/fsm/messaging/stats"
	"raftmq/fsm/raftnode"
)

// role is the Raft state of a node that either leads, or knows no leader.
type role struct{ leads atomic.Bool }

func (r *role) State() raftnode.State { return raftnode.State{Ready: r.leads.Load()} }

// A follower takes a sample from before its tracks for a clock that was set back, and would forget those tracks.
func TestAReelectedLeaderOffersNoSampleOfItsEarlierTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var counts stats.Counts
		counts.Init("C")
		var node role
		h := New(Config{
			Raft: &node, Counts: &counts, Names: allBut(""), Now: time.Now,
			Lags: func(func(group, topic string, lag int64)) {}, Disk: func() float64 { return 0 },
		})
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go h.Run(ctx)
		offersSampleAfter := func(leads bool, duration time.Duration) bool {
			node.leads.Store(leads)
			time.Sleep(duration)
			synctest.Wait()
			h.mu.Lock()
			defer h.mu.Unlock()
			return h.newest != nil
		}
		if !offersSampleAfter(true, 2*step) {
			t.Fatal("the leader offers no sample")
		}
		if offersSampleAfter(false, time.Hour) {
			t.Error("the node has kept a sample that it would offer when it leads again")
		}
		if !offersSampleAfter(true, 2*step) {
			t.Error("the reelected leader offers no sample")
		}
	})
}
