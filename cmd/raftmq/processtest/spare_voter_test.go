package processtest

import (
	"path/filepath"
	"strings"
	"testing"

	"raftmq/cmd/raftmq/setting"
	"raftmq/scripts/testkit"
	"raftmq/transport/api"
)

func TestARestartOfTheOnlyVoterWithSpaceDeletesNothing(t *testing.T) {
	t.Parallel()
	var dirs [3]string
	for i := range dirs {
		disk := t.TempDir()
		testkit.SmallDisk(t, disk, 128)
		dirs[i] = filepath.Join(disk, "data")
	}
	c := startTrio(t, dirs, "--mapped-file-size-commit-log=1MiB", "--max-message-size=256KiB",
		"--max-hash-slot-num=1000", "--max-index-num=10000", "--clean-resource-interval=100ms",
		"--disk-max-used-space-ratio=40", "--disk-space-clean-forcibly-ratio=50")
	leader, at := c.healthy(), c.nameServers()
	spare := (leader + 2) % 3
	const messages = 40
	mustRunRaftmq(t, "", "topic", "create", "t", "--queues", "1", at)
	mustRunRaftmq(t, strings.Repeat(strings.Repeat("x", 100*setting.KiB)+"\n", messages), "produce", "--topic", "t", at)
	crowd := func(i int) {
		fill(t, filepath.Join(dirs[i%3], "..", "ballast"), 48*setting.MiB)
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
