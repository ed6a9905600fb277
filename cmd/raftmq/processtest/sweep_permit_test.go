package processtest

import (
	"strings"
	"testing"

	"raftmq/transport/api"
)

// Copy-Harms-Nothing: a restart of all nodes looks like the start of a clone.
func TestTheSweepPausesAfterARestartOfAllNodes(t *testing.T) {
	t.Parallel()
	c := startTrio(t, [3]string{t.TempDir(), t.TempDir(), t.TempDir()}, "--bucket", t.TempDir(), "--tiered-storage",
		"--backup-interval", "500ms", "--backup-keep", "7s", "--mapped-file-size-commit-log", "1MiB",
		"--max-hash-slot-num", "1000", "--max-index-num", "2000")
	resume := func([3]*api.NodeStatus) bool {
		_, _, err := runRaftmq(t, "", "bucket", "resume-sweep", c.nameServers())
		return err == nil
	}
	paused := func([3]*api.NodeStatus) bool {
		status, _, _ := runRaftmq(t, "", "cluster", "status", c.nameServers())
		return strings.Contains(status, "the sweep is paused")
	}
	c.healthy()
	c.await("a permit", resume)
	for i := range c.servers {
		c.kill(i)
	}
	for i := range c.servers {
		c.start(i)
	}
	c.await("a paused sweep", paused)
	status := c.await("a new permit", resume)
	if paused(status) {
		t.Error("the sweep is still paused")
	}
}
