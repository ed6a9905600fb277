package processtest

import (
	"path/filepath"
	"strings"
	"testing"

	"raftmq/cmd/raftmq/setting"
	"raftmq/scripts/testkit"
	"raftmq/transport/api"
)

// startOnSmallDisks starts three nodes that delete messages early above half of their disks.
func startOnSmallDisks(t *testing.T, flags ...string) *trio {
	var dirs [3]string
	for i := range dirs {
		disk := t.TempDir()
		testkit.SmallDisk(t, disk, 128)
		dirs[i] = filepath.Join(disk, "data")
	}
	return startTrio(t, dirs, append(flags, "--mapped-file-size-commit-log=1MiB", "--max-message-size=256KiB",
		"--max-hash-slot-num=1000", "--max-index-num=10000", "--clean-resource-interval=100ms",
		"--disk-max-used-space-ratio=40", "--disk-space-clean-forcibly-ratio=50")...)
}

func TestARestartOfTheOnlyVoterWithSpaceDeletesNothing(t *testing.T) {
	t.Parallel()
	c := startOnSmallDisks(t)
	leader, at := c.healthy(), c.nameServers()
	spare := (leader + 2) % 3
	const messages = 40
	mustRunRaftmq(t, "", "topic", "create", "t", "--queues", "1", at)
	mustRunRaftmq(t, strings.Repeat(strings.Repeat("x", 100*setting.KiB)+"\n", messages), "produce", "--topic", "t", at)
	crowd := func(i int) {
		fill(t, filepath.Join(c.dirs[i%3], "..", "ballast"), 48*setting.MiB)
		c.await("a crowded disk", func(s [3]*api.NodeStatus) bool { return s[i%3].DiskRatio > 0.5 })
	}
	crowd(leader + 1)
	crowd(leader)
	server := c.servers[leader]
	server.awaitLog("no message is deleted while another voter has space")

	c.kill(spare)
	server.awaitLog("the early deletion waits")
	c.start(spare)
	c.await("the voter is back", func(s [3]*api.NodeStatus) bool { return s[spare].CaughtUp })
	if got := strings.Count(consumeAll(t, "t", at), strings.Repeat("x", 100*setting.KiB)); got != messages {
		t.Fatalf("the consumer gets %d of %d messages", got, messages)
	}

	crowd(spare)
	c.await("the deletion begins", func(s [3]*api.NodeStatus) bool { return s[leader].LogMin > 0 })
}

// The voter cannot take over, so only a deletion lets the full majority store messages again.
func TestAVoterThatCatchesUpDoesNotKeepAMajorityFull(t *testing.T) {
	t.Parallel()
	c := startOnSmallDisks(t, "--raft-snapshot-bytes=1MiB", "--raft-trailing-bytes=1MiB", "--catch-up-rate=256KiB")
	leader, at := c.healthy(), c.nameServers()
	spare := (leader + 2) % 3
	mustRunRaftmq(t, "", "topic", "create", "t", "--queues", "1", at)
	c.kill(spare)
	// The voter fetches the log only if the leader has compacted the entries that it lacks. The second snapshot covers
	// the first messages, and the third snapshot shows that the compaction behind the second has finished.
	for range 3 {
		before := nodeStatusOf(c.addr(leader)).AppliedIndex
		mustRunRaftmq(t, strings.Repeat(strings.Repeat("x", 100*setting.KiB)+"\n", 100), "produce", "--topic", "t", at)
		testkit.Eventually(t, "the leader takes a snapshot", func() bool {
			s := nodeStatusOf(c.addr(leader))
			return s != nil && s.SnapshotIndex > before
		})
	}
	c.start(spare)
	c.await("the voter fetches the log", func(s [3]*api.NodeStatus) bool {
		return s[spare].CatchUp != nil && s[spare].LeaderID != ""
	})
	for _, i := range []int{(leader + 1) % 3, leader} {
		fill(t, filepath.Join(c.dirs[i], "..", "ballast"), 10*setting.MiB)
	}
	c.await("a deletion", func(s [3]*api.NodeStatus) bool {
		if !s[leader].Ready {
			t.Fatal("the leader has waited until the voter could take over")
		}
		return s[leader].LogMin > 0
	})
}
