package processtest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"raftmq/cmd/raftmq/setting"
	"raftmq/fsm/raftlog"
	"raftmq/scripts/testkit"
)

var smallFiles = []string{"--mapped-file-size-commit-log", "1MiB", "--max-hash-slot-num", "1000", "--max-index-num",
	"10000", "--raft-heartbeat-timeout", "100ms", "--raft-election-timeout", "100ms"}

// twoDisks is a cluster of one node, whose folders a test changes between its runs.
type twoDisks struct {
	t             *testing.T
	data, raftDir string
	port          int
	sent          string
}

func newTwoDisks(t *testing.T) *twoDisks {
	t.Parallel()
	return &twoDisks{t: t, data: t.TempDir(), raftDir: t.TempDir(), port: freePorts(t, 3)}
}

func (n *twoDisks) at() string { return fmt.Sprintf("--name-servers=127.0.0.1:%d", n.port) }

func (n *twoDisks) start(flags ...string) *server {
	flags = append(append(flags, "--bootstrap-expect", "1"), smallFiles...)
	return startServer(n.t, serverArgs(n.data, n.port, append(flags, anyDisk...)...)...)
}

// serves starts the node, sends one more message, and checks that all are there.
func (n *twoDisks) serves(flags ...string) *server {
	n.t.Helper()
	s := n.start(flags...)
	s.ready(n.port)
	if n.sent == "" {
		mustRunRaftmq(n.t, "", "topic", "create", "t", "--queues", "1", n.at())
	}
	count := fmt.Sprint(strings.Count(n.sent, "\n") + 1)
	n.sent += count + "\n"
	mustRunRaftmq(n.t, count+"\n", "produce", "--topic", "t", "--timeout", "1m", n.at())
	if got := mustRunRaftmq(n.t, "", "consume", "--topic", "t", "--group", "g"+count, "--from", "first", "--max", count,
		"--timeout", "1m", n.at()); got != n.sent {
		n.t.Fatalf("the topic has %q, want %q", got, n.sent)
	}
	return s
}

func (n *twoDisks) refuses(says string, flags ...string) {
	n.t.Helper()
	if s := n.start(flags...); s.exit() == 0 || !strings.Contains(s.stderr.String(), says) {
		n.t.Fatalf("want a refusal with %q, got %s", says, s.stderr.String())
	}
}

func (n *twoDisks) follow(block string) {
	n.t.Helper()
	// sync would wait for the files of all other tests.
	commands := strings.NewReplacer("bash\n", "", "\nsync\n", "\n", "/var/lib/raftmq", n.data, "/mnt/raft", n.raftDir).
		Replace(block)
	if out, err := exec.Command("bash", "-e", "-c", commands).CombinedOutput(); err != nil {
		n.t.Fatalf("%s\n%v: %s", commands, err, out)
	}
}

func (s *server) endBy(signal syscall.Signal) {
	s.signal(signal)
	s.exit()
}

// TestMoveRaftLog follows the page there and back, with a kill and the commands for stopped nodes in between.
func TestMoveRaftLog(t *testing.T) {
	n := newTwoDisks(t)
	steps, flag := (&manual{t: t}).blocks("reference/storage.md", "A second disk"), "--raft-dir="+n.raftDir
	n.serves().endBy(syscall.SIGTERM)
	n.refuses("move all of the log first", flag)
	n.refuses("neither folder may be inside the other", "--raft-dir", filepath.Join(n.data, "raft"))
	n.follow(steps[0])
	n.serves(flag).endBy(syscall.SIGKILL)
	if raftlog.Exists(filepath.Join(n.data, "raft")) {
		t.Error("the data folder has a log")
	}
	n.refuses("start with --raft-dir " + n.raftDir)

	if _, _, err := runRaftmq(t, "", "cluster", "recover", "--data-dir", n.data); err == nil ||
		!strings.Contains(err.Error(), "--raft-dir") {
		t.Errorf("recover without the flag: %v", err)
	}
	mustRunRaftmq(t, "", "cluster", "recover", "--data-dir", n.data, flag)
	config := filepath.Join(t.TempDir(), "config")
	mustRunRaftmq(t, "", "store", "export-config", n.data, "--out", config)
	if b, err := os.ReadFile(filepath.Join(config, "subscriptionGroup.json")); !strings.Contains(string(b), `"g2"`) {
		t.Errorf("the export lacks a group that only the Raft log has: %s%v", b, err)
	}

	n.follow(steps[1])
	n.serves()
}

// TestRestoreWithRaftDir restores one of two members, and recovers it to go on without the other.
func TestRestoreWithRaftDir(t *testing.T) {
	n := newTwoDisks(t)
	place, flag := filepath.Join(t.TempDir(), "backup"), "--raft-dir="+n.raftDir
	s := n.serves(flag)
	mustRunRaftmq(t, "", "cluster", "backup", place, n.at())
	s.endBy(syscall.SIGKILL)

	n.data = t.TempDir()
	restore := append([]string{"cluster", "restore", place, "--node-id", "n1", "--data-dir", n.data, flag,
		"--token", "t", "--members", fmt.Sprintf("n1=%s,n2=%s", loopback(n.port+1), loopback(n.port-1))}, smallFiles...)
	if _, _, err := runRaftmq(t, "", restore...); err == nil || !strings.Contains(err.Error(), "Raft log of node n1") {
		t.Fatalf("a restore beside the former log: %v", err)
	}
	if err := os.RemoveAll(n.raftDir); err != nil {
		t.Fatal(err)
	}
	mustRunRaftmq(t, "", restore...)
	mustRunRaftmq(t, "", "cluster", "recover", "--data-dir", n.data, flag, "--yes")
	n.serves(flag)
}

// TestFullRaftDisk: sends are refused while only the log's disk is full, the status names it, and the node restarts.
func TestFullRaftDisk(t *testing.T) {
	n := newTwoDisks(t)
	testkit.SmallDisk(t, n.raftDir, 32)
	flag, ballast := "--raft-dir="+n.raftDir, filepath.Join(n.raftDir, "ballast")
	s := n.serves(flag)
	fill(t, ballast, 2*setting.MiB)
	testkit.Eventually(t, "the status names the log's disk", func() bool {
		st := nodeStatusOf(fmt.Sprintf("127.0.0.1:%d", n.port))
		return st != nil && strings.Contains(st.Problem, n.raftDir) && st.RaftDiskTotal == 32*setting.MiB &&
			st.DiskTotal != st.RaftDiskTotal && strings.Contains(st.Disk.Problem(), "--raft-dir is full")
	})
	if _, _, err := runRaftmq(t, "x\n", "produce", "--topic", "t", "--timeout", "300ms", n.at()); err == nil {
		t.Error("a send is accepted")
	}
	if scrape := scrapeWithToken(t, n.port, ""); !strings.Contains(scrape, "\nraftmq_raft_disk_usable_bytes") {
		t.Errorf("no metric for the log's disk:\n%s", scrape)
	}
	s.endBy(syscall.SIGKILL)
	fill(t, ballast+"2", 0)
	s = n.start(flag)
	s.ready(n.port)
	s.endBy(syscall.SIGKILL)
	if err := os.Remove(ballast); err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(ballast + "2"); err != nil {
		t.Fatal(err)
	}
	n.serves(flag)
}
