package lite_test

import (
	"testing"
	"time"

	"raftmq/fsm/command"
)

// restartFromSnapshot loses the sets, as a restart of all nodes does.
func (n *node) restartFromSnapshot() {
	n.settle()
	n.restart(func() {
		snapshot, err := n.raft.Tables.Export()
		n.check(err)
		n.check(n.raft.Tables.Import(snapshot))
	})
	n.want("subscriptions", n.Lite.Stats().Subscriptions, 0)
}

func TestARestartOfAllNodesDoesNotReverseATakeover(t *testing.T) {
	run(t, command.LiteGroup{LiteExclusive: true}, func(n *node) {
		n.subscribe("x", "a")
		n.subscribe("y", "a")
		n.Lite.Republish()
		n.restartFromSnapshot()
		n.check(n.tryChange("x", command.LiteReplace, "a"))
		n.check(n.tryChange("y", command.LiteReplace, "a"))
		n.send("a1")
		n.expect("x", "")
		n.expect("y", "a1@0")
		time.Sleep(4 * time.Minute)
		n.want("evictions of silent clients", n.raft.Tables.LiteSets.EvictedMembers(), "[]")
	})
}

func TestAHandoverAfterARestartOfAllNodesTakesSeconds(t *testing.T) {
	for name, exclusive := range map[string]bool{"takeover": true, "removal": false} {
		t.Run(name, func(t *testing.T) {
			run(t, command.LiteGroup{LiteExclusive: exclusive}, func(n *node) {
				n.subscribe("x", "a")
				n.send("a1")
				n.expect("x", "a1@0")
				n.restartFromSnapshot()
				if !exclusive {
					n.check(n.tryChange("x", command.LiteRemove, "a"))
				}
				n.subscribe("y", "a")
				time.Sleep(6 * time.Second)
				n.expect("y", "a1@0")
			})
		})
	}
}

func TestAnEvictedClientGetsItsNameBackIfTheOwnerDoesNotReturnAfterARestart(t *testing.T) {
	run(t, command.LiteGroup{LiteExclusive: true}, func(n *node) {
		n.subscribe("x", "a")
		n.subscribe("y", "a")
		n.restartFromSnapshot()
		time.Sleep(40*time.Second - time.Millisecond)
		n.check(n.tryChange("x", command.LiteReplace, "a"))
		n.want("while the owner may repeat its set", n.raft.Tables.LiteSets.Names(member("x")), "[]")
		time.Sleep(time.Millisecond)
		n.check(n.tryChange("x", command.LiteReplace, "a"))
		n.want("afterwards", n.raft.Tables.LiteSets.Names(member("x")), "[a]")
	})
}
