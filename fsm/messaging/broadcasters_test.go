package messaging_test

import (
	"fmt"
	"testing"
	"testing/synctest"

	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/raftnode"
	"raftmq/scripts/testkit"
)

func TestABroadcasterIsRecordedOnceByTheLeader(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		var log logLines
		n := newNode(t, log.use)
		n.change(command.Raise{Level: command.LevelBroadcasters})
		n.change(command.TopicPut{Topic: messaging.NewTopic("U", 1)})
		heartbeat := func(recorded string, warnings int) {
			t.Helper()
			n.RecordBroadcaster("g", []string{"T", "missing", "U"})
			synctest.Wait()
			tables := n.raft.Tables
			equal(t, "the broadcasters", fmt.Sprint(tables.Broadcasters("T"), tables.Broadcasters("U")), recorded)
			log.want(t, "could not record a broadcasting consumer group", warnings)
		}
		heartbeat("[] []", 0)
		n.change(command.GroupPut{Group: command.DefaultGroup("g")})
		n.raft.Follow(2, "n2")
		heartbeat("[] []", 0)
		n.raft.Lead(3)
		n.raft.Refuse.Store(&raftnode.ErrBusy)
		heartbeat("[] []", 1)
		n.raft.Refuse.Store(nil)
		n.raft.Lose.Store(&raftnode.ErrLeadershipLost)
		heartbeat("[] []", 2)
		heartbeat("[g] [g]", 2)
		heartbeat("[g] [g]", 2)
		equal(t, "the commands", n.raft.Kinds[command.BroadcasterAdd{}.Kind()].Load(), 1)
	})
}
