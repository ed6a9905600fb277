package lite_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/lite"
	"raftmq/fsm/messaging"
	"raftmq/fsm/pop"
	"raftmq/fsm/pop/inflight"
)

func TestTheAuditFindsAMessageThatWasDueBeforeTheClockWasSetBack(t *testing.T) {
	run(t, command.LiteGroup{LiteWildcard: true}, func(n *node) {
		n.send("a1")
		n.expect("x", "a1@0")
		time.Sleep(invisible + 2*time.Second)
		n.raft.Clock.Store(int64(-10 * time.Second))
		n.expect("x", "")
		n.expect("x", "a1@0#2", func(r *pop.Request) { r.Wait = time.Minute })
		n.want("overlooked streams", n.Lite.Stats().Overlooked, 1)
		n.restart(func() {}) // This clears the counter, which run expects to be 0.
	})
}

// The loop that reports deadlines also waits for the commands that store dead letters.
func TestTheAuditDoesNotCountADeadlineThatIsStillToBeReported(t *testing.T) {
	for name, pause := range map[string]time.Duration{
		"until the audit is under way": 37 * time.Second,
		"until after the audit":        45 * time.Second,
	} {
		t.Run(name, func(t *testing.T) {
			run(t, command.LiteGroup{LiteWildcard: true}, func(n *node) {
				time.Sleep(time.Second) // A last attempt from the term's first moment would not count.
				n.send("a1")
				n.expect("x", "a1@0", func(r *pop.Request) { r.Deliveries = 1 })
				n.send("b1")
				n.expect("x", "b1@0", func(r *pop.Request) { r.Invisible = invisible + 10*time.Second })
				time.Sleep(invisible - 5*time.Second)
				n.expect("x", "") // This keeps the line in use.
				n.raft.Paused.Store(true)
				time.Sleep(pause)
				n.raft.Paused.Store(false)
				time.Sleep(45*time.Second - pause)
				n.expect("x", "b1@0#2")
			})
		})
	}
}

func TestDeferredStreamsCountAsInFlightOnlyAtTenTimesTheLimit(t *testing.T) {
	for limit, wantBatches := range map[int]int{30: 2, 20: 2, 4: 2, 3: 1} {
		t.Run(fmt.Sprint("limit=", limit), func(t *testing.T) {
			run(t, command.LiteGroup{LiteWildcard: true}, func(n *node) {
				for i := range 4 * pop.MaxMessages {
					n.check(n.trySend(fmt.Sprint("n", i), "m"))
				}
				synctest.Wait()
				suspend := pop.Change{Invisible: time.Hour, Suspend: true}
				for _, h := range n.receive("x", func(r *pop.Request) { r.Max = 30 }).handles {
					_, err := n.Pop.ChangeInvisible(n.t.Context(), group, parent, h, suspend)
					n.check(err)
				}
				time.Sleep(5 * time.Second)
				for range wantBatches {
					n.want("messages of a batch", len(n.receive("y").handles), pop.MaxMessages)
				}
				n.expect("y", "")
			}, func(cfg *messaging.Config) { cfg.MaxUnfinished = limit })
		})
	}
}

func TestTheHorizonIsARoundBehindTheIndex(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		n.send("a0")
		end := n.raft.Store.PublishedEnd()
		time.Sleep(1500 * time.Millisecond)
		n.want("the horizon after one save", n.raft.Tables.Lite.Horizon(), 0)
		time.Sleep(time.Second)
		n.want("the horizon after two saves", n.raft.Tables.Lite.Horizon(), end)
	})
}

// fillState gives the replicated state so many rows, and returns the function that counts the saves since.
func (n *node) fillState(rows int) (saves func() int64) {
	n.settle()
	time.Sleep(500 * time.Millisecond) // No regular save is due at this moment.
	for stream := range int64(rows) {
		n.raft.Tables.Lite.SetStreamOffset(inflight.Subscription{Topic: parent, Group: "busy"}, 10_000+stream, 1)
	}
	before := n.raft.Kinds[command.KindLiteSave].Load()
	return func() int64 { return n.raft.Kinds[command.KindLiteSave].Load() - before }
}

func TestAnExpirySavesAtOnceFromFortyThousandRowsOn(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		n.putParent(time.Hour)
		n.send("a0")
		second := n.raft.Store.PublishedEnd()
		n.send("b0")
		saves := n.fillState(39_998)
		n.check(n.Lite.Expire(n.t.Context(), func(time.Duration) func(store.Stamp) bool {
			return func(s store.Stamp) bool { return s.PhyOffset < second }
		}))
		n.want("rows and saves", []int64{int64(n.Lite.Stats().Rows), saves()}, "[39999 0]")
		n.check(n.Lite.Expire(n.t.Context(), allAreOld))
		n.want("saves after a further name", saves(), 1)
	})
}

func TestALargeResetSavesBetweenItsCommands(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		n.sendToEach(numbered(2001))
		saves := n.fillState(38_000)
		n.want("the reset", n.reset("", lite.FromEnd, 0), lite.Moved{Names: 2001, Skipped: 2001})
		n.want("saves", saves(), 1)
	})
}

func TestOnlyEntriesWithoutASubscriberAreDroppedAfterAMinute(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		names := numbered(20)
		n.subscribe("x", names...)
		n.sendToEach(names)
		synctest.Wait()
		n.receive("x")
		time.Sleep(invisible + time.Second)
		n.check(n.tryChange("x", command.LiteRemove, names[:10]...))
		time.Sleep(55 * time.Second)
		n.want("streams that have been overdue for less than a minute", n.Lite.Stats().InFlight, 20)
		time.Sleep(10 * time.Second)
		n.want("streams after that minute", n.Lite.Stats().InFlight, 10)
		n.subscribe("y", names[0])
		n.expect("y", "m@0")
		n.subscribe("y", names[10])
		n.expect("y", "m@0#2")
	})
}

func TestAWildcardGroupKeepsItsAttemptsWhileAClientAsksForMessages(t *testing.T) {
	run(t, command.LiteGroup{LiteWildcard: true}, func(n *node) {
		n.send("a0")
		n.expect("x", "a0@0")
		for range 3 {
			time.Sleep(45 * time.Second)
			n.want("a message waits", n.notify("x", 0), true)
		}
		n.expect("x", "a0@0#2")
	})
}

func TestANewLeaderDropsNoEntriesInItsFirstMinute(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		n.subscribe("x", "a")
		n.send("a0")
		n.expect("x", "a0@0")
		time.Sleep(2 * time.Minute)
		n.restartFromSnapshot()
		time.Sleep(59 * time.Second)
		n.want("streams within the minute", n.Lite.Stats().InFlight, 1)
		time.Sleep(2 * time.Second)
		n.want("streams afterwards", n.Lite.Stats().InFlight, 0)
	})
}
