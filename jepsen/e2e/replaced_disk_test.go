package e2e

import (
	"strconv"
	"strings"
	"testing"

	"raftmq/jepsen/cluster"
)

// The manual sizes a disk so that the log takes more than half of it. A new disk then has no room for both the fetched
// bytes and the log that they become.
func TestReplaceADiskThatIsMoreThanHalfFull(t *testing.T) {
	const diskBytes = 512 << 20
	c := &tieredCluster{t: t} // It has no bucket here.
	c.Cluster = startPrepared(t, cluster.Config{Flags: steadyFlags("--raft-snapshot-bytes", "4MiB",
		"--raft-trailing-bytes", "4MiB")}, func(c *cluster.Cluster) { limitDisksTo(t, c, diskBytes) })
	nameServers := "--name-servers=" + strings.Join(c.ClientAddrs(), ",")
	c.run("topic", "create", "history", "--queues", strconv.Itoa(tierQueues), nameServers)
	c.send(diskBytes*6/10, 40e6)()

	replaced := followerOf(t, c.Cluster)
	c.wipe(replaced)
	c.must(replaced.Start())

	c.run("cluster", "wait", nameServers)
	c.run("cluster", "transfer", "--to", replaced.ID, nameServers)
	c.consumeAll("readers")
}
