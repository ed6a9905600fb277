package e2e

import (
	"strings"
	"testing"
	"time"

	"raftmq/jepsen/cluster"
)

// A leader of 0.5 deletes its whole log from a nearly full disk. So a new leader whose disk is full does not hand over
// to such a node, unless that node has space for all messages, or early deletion is turned off.
func TestFullLeaderHandsOverToTheFifthReleaseOnlyIfThatDeletesNothing(t *testing.T) {
	nightly(t)
	t.Parallel()
	// The followers' limit is 50 %, and the limit of the leader must not matter.
	for remedy, leaderRatio := range map[string]string{"space": "30", "setting": "85"} {
		t.Run(remedy, func(t *testing.T) {
			t.Parallel()
			fillLeaderBesideTheFifthRelease(t, remedy, leaderRatio)
		})
	}
}

func fillLeaderBesideTheFifthRelease(t *testing.T, remedy, leaderRatio string) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	const diskBytes = 256 << 20
	config := cluster.Config{Binary: releasedBinary(t, fifthRelease), Flags: steadyFlags(append(smallFlags(),
		"--disk-max-used-space-ratio=10", "--disk-space-clean-forcibly-ratio=50", "--clean-resource-interval=1s")...)}
	c := startPrepared(t, config, func(c *cluster.Cluster) { limitDisksTo(t, c, diskBytes) })
	upgraded, earlier := c.Nodes()[0], c.Nodes()[1:]
	must(upgraded.Stop(withTimeout(t, time.Minute)))
	upgraded.Binary = serverBin(t)
	upgraded.Flags = []string{"--disk-space-clean-forcibly-ratio=" + leaderRatio}
	must(upgraded.Start())
	tool := commands{t, c.ClientAddrs()}
	tool.says(true, "", "cluster wait", "")
	if leaderOf(t, c) != upgraded {
		tool.says(true, "", "cluster transfer --to "+upgraded.ID, "")
	}
	check := stored(t, c, topicName(t), 20)

	for _, n := range earlier {
		must(fillDisk(n, diskBytes/4))
		eventually(t, time.Minute, "the node reports its disk", func() bool {
			s, err := n.Status(t.Context())
			return err == nil && s.DiskRatio > 0.5 && s.RunningFlags == ""
		})
	}
	must(fillDisk(upgraded, 2<<20))
	eventually(t, time.Minute, "the leader decides", func() bool {
		return leaderOf(t, c) != upgraded || strings.Contains(upgraded.LogTail(1<<20), "keeping leadership")
	})
	if leader := leaderOf(t, c); leader != upgraded {
		t.Fatalf("%s leads with release 0.5 and a nearly full disk", leader.ID)
	}

	if remedy == "space" {
		must(freeDisk(earlier[1]))
		must(fillDisk(earlier[1], diskBytes*6/10))
		eventually(t, time.Minute, "the node with space leads", func() bool { return leaderOf(t, c) == earlier[1] })
	} else {
		tool.says(true, "", "config set clean-file-forcibly-enable false", "")
		eventually(t, time.Minute, "another node leads", func() bool { return leaderOf(t, c) != upgraded })
	}
	check(t)
}
