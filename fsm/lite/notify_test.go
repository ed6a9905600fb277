package lite_test

import (
	"testing"
	"testing/synctest"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/pop"
)

func (n *node) notify(client string, wait time.Duration) bool {
	n.t.Helper()
	synctest.Wait()
	found, err := n.Pop.NotifyLite(n.t.Context(), request(client, wait), "")
	n.check(err)
	return found
}

func TestANotificationPassesOverStreamsThatAreNoLongerReady(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		n.subscribe("x", "a", "b", "c")
		n.subscribe("y", "a")
		n.send("a0", "b0")
		n.want("with two names", n.notify("x", 0), true)
		n.expect("y", "a0@0")
		n.want("with a name behind a taken name", n.notify("x", 0), true)
		n.check(n.tryChange("x", command.LiteRemove, "b"))
		n.want("without that name", n.notify("x", 0), false)
		n.subscribe("x", "b")
		n.want("with that name again", n.notify("x", 0), true)
		n.expect("x", "b0@0")
	})
}

func TestANotificationWaitsUntilItsClientMayHoldMore(t *testing.T) {
	run(t, command.LiteGroup{LiteWildcard: true}, func(n *node) {
		n.sendToEach(numbered(3 * pop.MaxMessages))
		synctest.Wait()
		n.receive("y")
		held := n.receive("x").handles
		n.want("with a whole batch", n.notify("x", time.Second), false)
		began := time.Now()
		time.AfterFunc(50*time.Millisecond, func() { _, _ = n.Pop.Ack(n.t.Context(), group, parent, held[:1]) })
		n.want("after an acknowledgement", n.notify("x", time.Second), true)
		n.want("it has come soon", time.Since(began) < 200*time.Millisecond, true)
	}, func(cfg *messaging.Config) { cfg.MaxUnfinished = pop.MaxMessages })
}

func TestANotificationEndsWithItsWaitingTime(t *testing.T) {
	run(t, command.LiteGroup{LiteWildcard: true}, func(n *node) {
		began := time.Now()
		n.want("found", n.notify("x", 100*time.Millisecond), false)
		n.want("the wait", time.Since(began), "100ms")
	})
}
