package processtest

import (
	"path/filepath"
	"slices"
	"testing"
)

// A restarted node can respond to the leader before gossip has noticed its return. Here gossip never notices, because
// the node has another gossip port and no address to join.
func TestRemoveANodeThatOnlyGossipMisses(t *testing.T) {
	t.Parallel()
	port, otherPort, otherDir := freePorts(t, 3), freePorts(t, 4), filepath.Join(t.TempDir(), "d")
	flags := slices.Concat(anyDisk, steady)
	startServer(t, serverArgs(filepath.Join(t.TempDir(), "d"), port,
		append(flags, "--bootstrap-expect=1")...)...).ready(port)
	leader, other := shell{t, loopback(port)}, shell{t, loopback(otherPort)}
	start := func(more ...string) (kill func()) {
		node := startServer(t, serverArgs(otherDir, otherPort,
			slices.Concat(flags, []string{"--node-id=n2", "--never-vote"}, more)...)...)
		return func() {
			_ = node.cmd.Process.Kill()
			<-node.done
		}
	}
	const failedMember = `n2 .*nonvoter.* failed `

	kill := start("--join", loopback(port+2))
	leader.run("", "cluster wait --nodes n2 --timeout 2m")
	kill()
	eventually(t, leader.output("cluster peers"), failedMember)

	kill = start("--gossip-address", loopback(otherPort+4))
	eventually(t, func() string {
		if status := nodeStatusOf(other.address); status != nil && status.CaughtUp {
			return "caught up"
		}
		return "behind"
	}, "caught up")
	leader.refused("", "cluster remove n2", "n2 is alive")
	eventually(t, leader.output("cluster peers"), failedMember)

	kill()
	leader.run("", "cluster remove n2")
}
