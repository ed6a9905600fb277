package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"raftmq/jepsen/cluster"
)

// These tests fill cells of jepsen/PAIRS.md.

// commands runs this release's command line against some nodes.
type commands struct {
	t     *testing.T
	nodes []string
}

func (c commands) command(stdin, line string) *exec.Cmd {
	args := append(strings.Fields(line), "--name-servers", strings.Join(c.nodes, ","), "--timeout", "2m")
	cmd := exec.CommandContext(c.t.Context(), serverBin(c.t), args...)
	cmd.Stdin = strings.NewReader(stdin)
	return cmd
}

// says runs a command that must succeed or fail, and say something.
func (c commands) says(succeeds bool, stdin, line, pattern string) {
	c.t.Helper()
	out, err := c.command(stdin, line).CombinedOutput()
	if (err == nil) != succeeds || !regexp.MustCompile(pattern).Match(out) {
		c.t.Errorf("raftmq %s: %v, want success %t with %q:\n%s", line, err, succeeds, pattern, out)
	}
}

// Whichever release leads, what needs feature level 6 is refused with a reason, and backups work. After the upgrade the
// new features cover what 0.3 has stored.
func TestNewFeaturesBesideTheThirdRelease(t *testing.T) {
	nightly(t)
	t.Parallel()
	s := startScript(t, releasedBinary(t, thirdRelease), steadyFlags("--mapped-file-size-commit-log", "16MiB")...)
	c, place := commands{t, s.addrs()}, filepath.Join(t.TempDir(), "backup")
	c.says(true, "", "topic create t --queues 2", "")
	c.says(true, "", "group set g", "")
	s.roll(serverBin(t), "2")
	for _, step := range []struct{ leader, reason string }{{"n1", "an older raftmq leads"}, {"n2", "feature level 6"}} {
		c.says(true, "", "cluster transfer --to "+step.leader, "")
		for _, line := range []string{"quota set t --max-stored 1", "topic purge t", "group release g --client c",
			"group dead-letter g --id 0", "group set g --priority-factor 50"} {
			c.says(false, "", line, step.reason)
		}
		c.says(false, "", "topic set t --retention 1h", `--retention "1h"`)
		c.says(false, "", "topic set t --message-type priority", `--message-type "priority"`)
		for _, file := range []string{"quotas: {t: {max-stored: 1}}", "topics: {t: {queues: 2, retention: 1h}}"} {
			c.says(false, file, "apply - --dry-run", "(?s)"+step.reason+".*nothing was changed")
		}
		if step.leader == "n1" {
			c.says(false, "", "export", "the leader of .* does not know")
		} else {
			c.says(true, "topics: {filed: {dedup-window: 1m}}", "apply -", "1 created")
		}
		refusesBrokerGroup(t, s, "feature level 6|upgrade")

		c.says(true, "high\n", "produce --topic t --priority 1", "")
		c.says(true, "low\n", "produce --topic t --priority 0", "")
		c.says(true, "", "cluster backup --from n1 "+place, "")
		c.says(true, "", "cluster backup --from n2 "+place, "")
		c.says(true, "", "topic restore t --into copy "+place, "2 messages copied")
	}
	s.tool("cluster", "verify")

	s.roll(s.bin, "3", "1")
	s.tool("cluster", "upgrade")
	c.says(true, "{topics: {t: {queues: 2, message-type: PRIORITY}}, quotas: {t: {max-stored: 700}}}", "apply -",
		"1 created, 1 changed")
	c.says(false, "more\n", "produce --topic t", "quota t is used up")
	conn := dial(t, s.addrs()[0])
	for _, want := range []string{"0 1 0", "0 1 1", "0 0 0"} { // Of each, the second number is the queue.
		if got := popOne(t, conn, "t"); got.Offsets != want {
			t.Errorf("popped %+v, want %s", got, want)
		}
	}
	c.says(true, "", "topic purge t", "(?s)purged of 4 messages.*Group g has lost 4")
	s.tool("cluster", "verify")
}

// refusesBrokerGroup starts the node of a further broker group, which must end with a reason.
func refusesBrokerGroup(t *testing.T, s *scriptCluster, reason string) {
	t.Helper()
	own := freePorts(t, 1).Addresses(1)
	out, err := exec.CommandContext(withTimeout(t, time.Minute), serverBin(t), "server", "--node-id=b1",
		"--broker-name=b", "--home-group=raftmq-a", "--bootstrap-expect=1", "--data-dir", t.TempDir(),
		"--client-address", own.Client, "--raft-address", own.Raft, "--gossip-address", own.Gossip, "--http-address",
		own.HTTP, fmt.Sprintf("--join=127.0.0.1:%d,127.0.0.1:%d", s.port+2, s.port+12)).CombinedOutput()
	if exit, _ := err.(*exec.ExitError); exit == nil || exit.ExitCode() != 1 || !regexp.MustCompile(reason).Match(out) {
		t.Errorf("a further broker group: %v\n%s", err, out)
	}
}

// The leader is killed between two batches of apply, or during one. The same run ends the work.
func TestApplyThroughALeaderChange(t *testing.T) {
	nightly(t)
	t.Parallel()
	nodes := startCluster(t, cluster.Config{Flags: steadyFlags()})
	c, leader := commands{t: t}, serving(t, nodes)
	for _, n := range nodes.Nodes() {
		c.nodes = append(c.nodes, n.Addrs.Client)
	}
	file := func(prefix string) string {
		var b strings.Builder
		fmt.Fprintf(&b, "quotas: {%s*: {max-queues: 3000}}\ntopics:\n", prefix)
		for i := range 3000 {
			fmt.Fprintf(&b, "  %s%d: {queues: 1, retention: 1h}\n", prefix, i)
		}
		return b.String()
	}
	c.says(true, file("old"), "apply -", "3001 created")
	applied := func() uint64 {
		st, err := leader.Status(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return st.AppliedIndex
	}
	before, run := applied(), c.command(file("new"), "apply - --prune")
	if run.Stderr = os.Stderr; run.Start() != nil {
		t.Fatal("apply does not start")
	}
	for ctx := withTimeout(t, time.Minute); applied() < before+5 && ctx.Err() == nil; { // It takes over 150 entries.
	}
	t.Log("the leader is killed after", applied()-before, "entries")
	if err := leader.Kill(); err != nil {
		t.Fatal(err)
	}
	if err := run.Wait(); err != nil {
		t.Errorf("apply: %v", err)
	}
	c.says(true, file("new"), "apply - --prune", "^0 created, 0 changed, 0 deleted, 3001 unchanged")
}

// A leader of 0.5 ignores the settings that it does not know.
func TestNewSettingsAreRefusedBesideTheFifthRelease(t *testing.T) {
	nightly(t)
	t.Parallel()
	c := commands{t, startScript(t, releasedBinary(t, fifthRelease), steadyFlags()...).addrs()}
	for _, line := range []string{"group set g --lite-parent t", "group set g --lite-wildcard",
		"topic create t --lite-expiration 1h", "topic create t --message-type LITE", "topic create t --keep-unread"} {
		c.says(false, "", line, "feature level 8")
	}
	c.says(false, "topics: {t: {keep-unread: true}}", "apply -", "feature level 8")
	c.says(false, "", "quota set q --max-lite-topics 5 --max-queues 50", "not max-lite-topics")
	c.says(true, "", "topic create t --retention 1h", "")
}
