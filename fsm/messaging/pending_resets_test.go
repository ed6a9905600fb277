package messaging_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/metadata"
	"raftmq/fsm/resets"
	"raftmq/scripts/testkit"
)

func TestAResetAwaitsUnheardMembersOnlyJustAfterARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := popNode(t)
		n.put("T", "", "a")
		wantAwaited := func(group string, want bool) {
			t.Helper()
			n.change(command.GroupPut{Group: command.DefaultGroup(group)})
			moveIn := func(queueID int32) messaging.Move {
				return messaging.Move{Group: group, Offsets: messaging.Offsets{"T": {queueID: 0}}}
			}
			is(t, n.Offsets.Reset(t.Context(), moveIn(0)), nil)
			is(t, n.Offsets.ExpectReset(t.Context(), moveIn(1)), nil)
			for queueID := range int32(2) {
				if got := n.Resets.AwaitsMembers([]byte(group), []byte("T"), queueID); got != want {
					t.Errorf("the reset of %s in queue %d awaits members: %t, want %t", group, queueID, got, want)
				}
			}
		}
		wantAwaited("first-start", false)
		n.Close()
		n.Service = n.raft.Service()
		time.Sleep(messaging.AnnounceTime - time.Second)
		wantAwaited("before-heartbeats", true)
		time.Sleep(time.Second)
		wantAwaited("after-heartbeats", false)
	})
}

// resetNode has three messages in queue 0 of T, which the group g has consumed.
func resetNode(t *testing.T, change ...func(*messaging.Config)) *node {
	n := newNode(t, change...)
	n.change(command.Raise{Level: command.Newest})
	n.change(command.GroupPut{Group: command.DefaultGroup("g")})
	n.putMany(3, "T", "")
	n.setOffset("T", 3)
	synctest.Wait()
	return n
}

func (n *node) resetTo(offset int64) error {
	return n.Offsets.Reset(n.t.Context(), messaging.Move{Group: "g", Offsets: messaging.Offsets{"T": {0: offset}}})
}

func positioned(p resets.Position) func(*messaging.Read) {
	return func(r *messaging.Read) { r.Position = p }
}

func TestOnlyARecentPullOfAnUnannouncedLiteConsumerRefusesAReset(t *testing.T) {
	newLite := resets.Position{Lite: true, Unannounced: true}
	for name, c := range map[string]struct {
		position resets.Position
		ago      time.Duration
		gone     bool
		refused  bool
	}{
		"recent":          {position: newLite, ago: messaging.AnnounceTime - 1, refused: true},
		"long ago":        {position: newLite, ago: messaging.AnnounceTime},
		"disconnected":    {position: newLite, gone: true},
		"announced":       {position: resets.Position{Lite: true}},
		"a push consumer": {position: resets.Position{Unannounced: true}},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				n, gone := resetNode(t), make(chan struct{})
				connected := func(r *messaging.Read) { r.Gone = gone }
				n.read(3, 0, positioned(c.position), connected).ends(messaging.NothingNew, 3)
				if c.gone {
					close(gone)
				}
				time.Sleep(c.ago)
				if c.refused {
					says(t, n.resetTo(1), "stop them first")
				} else {
					is(t, n.resetTo(1), nil)
				}
			})
		})
	}
}

func TestAResetEndsTheParkedReadsOfItsGroupAtOnce(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := resetNode(t)
		n.expire("T", 1)
		var otherWoken atomic.Bool
		n.read(3, time.Minute, func(r *messaging.Read) {
			r.Group = []byte("other")
			r.Recheck = func() error {
				otherWoken.Store(true)
				return nil
			}
		})
		r := n.read(3, time.Minute)
		synctest.Wait()
		is(t, n.resetTo(2), nil)
		synctest.Wait()
		equal(t, "the reads of the group that have ended", len(r.done), 1)
		equal(t, "the read of another group was woken", otherWoken.Load(), false)
		equal(t, "the queue's offsets", [2]int64{r.Result.MinOffset, r.Result.MaxOffset}, [2]int64{1, 3})
		r.ends(messaging.OffsetReset, 2)
	})
}

func TestAParkedReadMeetsAReplicatedResetWithinASecond(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := resetNode(t)
		r := n.read(3, time.Minute)
		synctest.Wait()
		n.setOffset("T", 1)
		queue := metadata.GroupQueue{Group: "g", Topic: "T"}
		n.change(metadata.BeginReset(queue, metadata.PendingReset{ID: 1, Offset: 1, Consumers: metadata.Members}))
		time.Sleep(1500 * time.Millisecond)
		equal(t, "the reads that have ended", len(r.done), 1)
		r.ends(messaging.OffsetReset, 1)
	})
}

func TestAFollowerDefersAReadWhileAResetIsPending(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := resetNode(t)
		is(t, n.resetTo(1), nil)
		n.raft.Follow(2, "n2")
		request := []byte("T")
		r := n.read(3, 0, func(r *messaging.Read) { r.Topic = request })
		r.ends(messaging.Deferred, 3)
		clear(request)
		equal(t, "the topic after the end of the request", string(r.Topic), "T")
	})
}

func TestAResetEndsWhenAConsumerAndNotAToolHasFollowedIt(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := resetNode(t)
		is(t, n.resetTo(2), nil)
		for _, byTool := range []bool{true, false} {
			beside := func(r *messaging.Read) { r.BesideMembers = func() bool { return byTool } }
			n.read(2, 0, positioned(resets.Position{Chosen: true}), beside).ends(messaging.Found, 3, "x")
			time.Sleep(2 * time.Second)
			_, pending := n.raft.Tables.PendingReset([]byte("g"), []byte("T"), 0)
			equal(t, "the reset is pending", pending, byTool)
		}
	})
}

func TestAStoredOffsetOfZeroIsNoReset(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := resetNode(t)
		n.setOffset("T", 0)
		n.read(2, 0).ends(messaging.Found, 3, "x")
	})
}

func TestNoGatheredCommitIsAppliedAfterAReset(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := resetNode(t, func(c *messaging.Config) { c.OffsetGather = 10 * time.Second })
		n.Offsets.Commit([]byte("g"), []byte("T"), 1, 5, nil)
		move := messaging.Move{Group: "g", Offsets: messaging.Offsets{"T": {0: 0, 1: 0}}}
		is(t, n.Offsets.Reset(t.Context(), move), nil)
		time.Sleep(20 * time.Second)
		offset, _ := n.raft.Tables.ConsumerOffset("g", "T", 1)
		equal(t, "the offset", offset, 0)
	})
}

// A reset under members can move a broadcasting consumer, so an unchanged reset must neither spread nor renew it.
func TestAnUnchangedResetLeavesAnEarlierResetOfMembersAsItIs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := popNode(t)
		n.change(command.GroupPut{Group: command.DefaultGroup("g")})
		pendingIn := func(queueID int32) metadata.PendingReset {
			reset, _ := n.raft.Tables.PendingReset([]byte("g"), []byte("T"), queueID)
			return reset
		}
		underMembers := messaging.Move{Group: "g", Offsets: messaging.Offsets{"T": {1: 0}}, Online: true}
		is(t, n.Offsets.Reset(t.Context(), underMembers), nil)
		earlier := pendingIn(1)

		for _, queues := range []map[int32]int64{{0: 0, 1: 0}, {1: 0}} {
			unchanged := messaging.Move{Group: "g", Offsets: messaging.Offsets{"T": queues}, Unchanged: true}
			is(t, n.Offsets.Reset(t.Context(), unchanged), nil)
			if other, same := pendingIn(0), pendingIn(1); other.Consumers != metadata.Stopped || same != earlier {
				t.Errorf("the pending resets are %v and %v, and queue 1 had %v", other, same, earlier)
			}
		}
	})
}

// The first reset stays pending for its lost reminder, so the stored offset does not follow the consumer.
func TestAnUnchangedResetReplacesAResetThatOnlyWaitsForItsReminder(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := resetNode(t)
		toSecond := messaging.Offsets{"T": {0: 1}}
		is(t, n.Offsets.Reset(t.Context(), messaging.Move{Group: "g", Offsets: toSecond, Online: true}), nil)
		lost := resets.Reminder{Runner: "java", HasPlaceholder: true, Queues: n.raft.Tables.PendingResets()}
		n.Resets.Remind([]resets.Reminder{lost})
		time.Sleep(time.Minute)
		consumed := func(offset int64) func(*messaging.Read) { return positioned(resets.Position{Consumed: offset}) }
		n.read(3, 0, consumed(3)).ends(messaging.OffsetReset, 1)
		n.read(1, 0, consumed(1)).ends(messaging.Found, 3, "x", "x")
		n.read(3, 0, consumed(3)).ends(messaging.NothingNew, 3)

		is(t, n.Offsets.Reset(t.Context(), messaging.Move{Group: "g", Offsets: toSecond, Unchanged: true}), nil)
		n.read(3, 0, consumed(3)).ends(messaging.OffsetReset, 1)
		n.read(1, 0, consumed(1)).ends(messaging.Found, 3, "x", "x")
		ignored := n.Resets.IgnoresCommit([]byte("g"), []byte("T"), 0)
		equal(t, "commits are ignored until the reminder has run", ignored, true)
	})
}
