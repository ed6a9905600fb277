package lite_test

import (
	"testing"
	"testing/synctest"

	"raftmq/fsm/command"
)

// together begins the changes of x and then y before either is applied.
func (n *node) together(action command.LiteAction, name string) {
	synctest.Wait() // The term has begun.
	n.raft.Paused.Store(true)
	results := make(chan error, 2)
	for _, client := range []string{"x", "y"} {
		go func() { results <- n.tryChange(client, action, name) }()
		synctest.Wait()
	}
	n.raft.Paused.Store(false)
	n.check(<-results)
	n.check(<-results)
}

func TestTheLoserOfConcurrentSubscriptionsStaysEvicted(t *testing.T) {
	run(t, command.LiteGroup{LiteExclusive: true}, func(n *node) {
		n.together(command.LiteAdd, "a")
		n.restartFromSnapshot()
		n.together(command.LiteReplace, "a")
		n.send("a1")
		n.expect("x", "")
		n.expect("y", "a1@0")
	})
}

func TestOneSubscriberKeepsANameWhenItsGroupBecomesExclusive(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		n.together(command.LiteAdd, "a")
		n.bind(command.LiteGroup{LiteExclusive: true})
		n.together(command.LiteReplace, "a")
		n.send("a1")
		n.expect("x", "")
		n.expect("y", "a1@0")
	})
}
