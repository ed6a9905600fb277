package e2e

import (
	"os/exec"
	"strings"
	"testing"
	"time"

	"raftmq/jepsen/cluster"
	"raftmq/jepsen/workload"
)

// Newer-Generation-Wins beside a release that knows no generations. Its nodes do not end, but neither side follows the
// other. The recovered node can go back to that release, and empty nodes of it can join.
func TestRecoveryBesideEarlierRelease(t *testing.T) {
	nightly(t)
	t.Parallel()
	for _, commit := range []string{firstRelease, thirdRelease} {
		t.Run(commit, func(t *testing.T) { recoverBeside(t, releasedBinary(t, commit)) })
	}
}

func recoverBeside(t *testing.T, released string) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	c := startCluster(t, cluster.Config{Binary: released})
	before := stored(t, c, topicName(t)+"-before", 20)
	_, err := c.WaitConverged(withTimeout(t, time.Minute))
	must(err)
	stopAll(t, c)
	former, left := c.Nodes()[:2], c.Nodes()[2]
	out, err := exec.Command(serverBin(t), "cluster", "recover", "--data-dir", left.DataDir, "--yes").CombinedOutput()
	if err != nil {
		t.Fatalf("recover: %v\n%s", err, out)
	}
	left.Binary = serverBin(t)
	must(left.Start())
	after := topicName(t) + "-after"
	if resp := invoke(t, dial(t, leaderOf(t, c).Addrs.Client), sendRequest(after, 0, "m", "")); resp.Code != 0 {
		t.Fatalf("send: %d %s", resp.Code, resp.Remark)
	}

	for _, n := range former {
		must(n.Start())
	}
	addresses := former[0].Addrs.Client + ";" + left.Addrs.Client
	eventually(t, time.Minute, "the former nodes have a leader, and the operator is told", func() bool {
		st, err := former[0].Status(t.Context())
		out, _ = exec.Command(serverBin(t), "cluster", "status", "--name-servers", addresses).CombinedOutput()
		return err == nil && st.LeaderID != "" && strings.Contains(string(out), "this cluster has replaced that one") &&
			strings.Contains(string(out), "n1: belongs to cluster") &&
			strings.Contains(string(out), "keep their data folders")
	})

	must(left.Kill())
	left.Binary = released
	must(left.Start())
	eventually(t, time.Minute, "the recovered node leads with the earlier release", func() bool {
		st, err := left.Status(t.Context())
		return err == nil && st.Ready
	})

	for _, n := range former {
		must(n.Kill())
		must(n.Wipe())
	}
	must(left.Kill())
	left.Binary = serverBin(t)
	for _, n := range c.Nodes() {
		must(n.Start())
	}
	must(awaitVoters(t.Context(), c, "n1", "n2", "n3"))
	sts, err := c.WaitConverged(withTimeout(t, time.Minute))
	must(err)
	sameLogs(t, sts)
	must(left.Kill())
	before(t)
	count, err := workload.ReadQueue(t.Context(), dial(t, leaderOf(t, c).Addrs.Client), "check", after, 0,
		func(workload.Delivery) {})
	if err != nil || count != 1 {
		t.Errorf("read %d messages that were acknowledged after the recovery: %v", count, err)
	}
}
