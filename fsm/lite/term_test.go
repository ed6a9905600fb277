package lite_test

import (
	"testing"
	"testing/synctest"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/lite"
	"raftmq/fsm/pop"
)

func TestTheEndOfALeadershipReleasesItsCalls(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		add := lite.Change{Member: member("x"), Action: command.LiteAdd, Names: []string{"a"}}
		calls := []func() error{
			func() error { return errorOf(n.Lite.Receive(n.t.Context(), request("x", time.Minute), "")) },
			func() error { return errorOf(n.Lite.Notify(n.t.Context(), request("x", time.Minute), "")) },
			func() error { return n.Lite.Subscribe(n.t.Context(), add) },
		}
		synctest.Wait()
		n.want("the leader republishes", n.Lite.Republish(), true)
		n.raft.Paused.Store(true)
		ended := make(chan error, len(calls))
		for _, call := range calls {
			go func() { ended <- call() }()
		}
		synctest.Wait()
		n.want("ended calls at the leader", len(ended), 0)
		n.raft.Follow(2, "other")
		synctest.Wait()
		n.want("ended calls", len(ended), len(calls))
		n.raft.Paused.Store(false)
		for _, call := range calls {
			n.fails("a waiting call", <-ended, pop.ErrReleased)
			n.fails("a later call", call(), pop.ErrReleased)
		}
		n.want("a follower republishes", n.Lite.Republish(), false)

		time.AfterFunc(10*time.Millisecond, func() { n.raft.Lead(3) })
		n.check(n.Lite.Subscribe(n.t.Context(), add)) // A call waits a moment for the term.
	})
}
