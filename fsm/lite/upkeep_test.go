package lite_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/pop"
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
	run(t, command.LiteGroup{LiteWildcard: true}, func(n *node) {
		time.Sleep(time.Second) // A last attempt from the term's first moment would not count.
		n.send("a1")
		n.expect("x", "a1@0", func(r *pop.Request) { r.Deliveries = 1 })
		n.send("b1")
		n.expect("x", "b1@0", func(r *pop.Request) { r.Invisible = invisible + 10*time.Second })
		time.Sleep(invisible - 5*time.Second)
		n.expect("x", "") // This keeps the line in use.
		n.raft.Paused.Store(true)
		time.Sleep(45 * time.Second)
		n.raft.Paused.Store(false)
		n.expect("x", "b1@0#2")
	})
}

func TestDeferredStreamsCountAsInFlightOnlyAtTenTimesTheLimit(t *testing.T) {
	for limit, wantBatches := range map[int]int{20: 2, 4: 2, 3: 1} {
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
