package processtest

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"raftmq/cmd/raftmq/config"
	"raftmq/transport/api"
)

// TestLeaderHasCaughtUp: a node that takes writes also serves reads. Its slow election ends after its ports are open.
func TestLeaderHasCaughtUp(t *testing.T) {
	t.Parallel()
	port := freePorts(t, 3)
	flags := slices.Concat(anyDisk, steady, []string{"--bootstrap-expect=1"})
	startServer(t, serverArgs(t.TempDir(), port, flags...)...)
	var status *api.NodeStatus
	for deadline := time.Now().Add(2 * time.Minute); status == nil || !status.Ready; time.Sleep(2 * time.Millisecond) {
		if status = nodeStatusOf(loopback(port)); time.Now().After(deadline) {
			t.Fatalf("the node does not lead: %+v", status)
		}
	}
	if !status.CaughtUp {
		t.Error("the leader has not caught up, so it refuses pulls")
	}
}

func TestServerLife(t *testing.T) {
	t.Parallel()
	dir, port := filepath.Join(t.TempDir(), "data"), freePorts(t, 3)
	s := startServer(t, serverArgs(dir, port, append(anyDisk, "--bootstrap-expect", "1")...)...)
	s.ready(port)
	for _, want := range []string{"raftmq " + config.Version, "n1 of cluster DefaultCluster, broker group raftmq-a",
		fmt.Sprintf("127.0.0.1:%d\n", port), dir,
		"SEND_OK after a majority has fsynced the Raft log", "formed by this node alone"} {
		if !strings.Contains(s.stdout.String(), want) {
			t.Errorf("the start lines lack %q:\n%s", want, s.stdout.String())
		}
	}
	at := fmt.Sprintf("--name-servers=127.0.0.1:%d", port)
	mustRunRaftmq(t, "kept\n", "produce", "--topic", "t", at)

	// A second process on the folder is refused and harms nothing.
	other := startServer(t, serverArgs(dir, freePorts(t, 3))...)
	if status := other.exit(); status != 1 || !strings.Contains(lastLine(other.stderr.String()), dir) {
		t.Errorf("second process on a folder: status %d\n%s", status, other.stderr.String())
	}
	// A port in use is named with its flag.
	other = startServer(t, serverArgs(filepath.Join(t.TempDir(), "data"), port, "--bootstrap-expect", "1")...)
	if status := other.exit(); status != 1 || !strings.Contains(lastLine(other.stderr.String()), "--client-address") ||
		!strings.Contains(other.stderr.String(), "address already in use") {
		t.Errorf("port in use: status %d\n%s", status, other.stderr.String())
	}

	// timeout(1) signals a process and then its group: that is one request to stop, not two. A single
	// node cannot transfer leadership.
	for range 2 {
		if err := s.cmd.Process.Signal(syscall.SIGTERM); err != nil && !errors.Is(err, os.ErrProcessDone) {
			t.Fatal(err)
		}
	}
	if status := s.exit(); status != 0 || !strings.Contains(s.stderr.String(), "stopped") ||
		strings.Contains(s.stderr.String(), "WARN") {
		t.Errorf("SIGTERM: status %d\n%s", status, s.stderr.String())
	}

	// With data neither --bootstrap-expect nor --join is needed, and what was sent is there.
	unfinished := filepath.Join(dir, "raft", "snapshots", "1-2-3.tmp")
	if err := os.MkdirAll(unfinished, 0o755); err != nil {
		t.Fatal(err)
	}
	s = startServer(t, serverArgs(dir, port, "--log-format", "json", "--default-topic-queues", "3")...)
	s.ready(port)
	if _, err := os.Stat(unfinished); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("what a kill left of a snapshot is still there: %v", err)
	}
	if !strings.Contains(s.stderr.String(), `"@message":"starting"`) || s.stdout.String() != "" {
		t.Errorf("start in JSON: %q\n%s", s.stdout.String(), s.stderr.String())
	}
	if out := mustRunRaftmq(t, "", "consume", "--topic", "t", "--group", "g", "--max", "1", at); out != "kept\n" {
		t.Errorf("after a restart: %q", out)
	}
	out := strings.Join(strings.Fields(mustRunRaftmq(t, "", "config", "get", "default-topic-queues", at)), " ")
	if !strings.Contains(out, "default-topic-queues 8 cluster") {
		t.Errorf("the value in effect is not that of the bootstrap: %s", out)
	}
	if err := s.cmd.Process.Signal(syscall.SIGINT); err != nil {
		t.Fatal(err)
	}
	if status := s.exit(); status != 0 {
		t.Errorf("SIGINT: status %d\n%s", status, s.stderr.String())
	}
	if !strings.Contains(s.stderr.String(), `"flag":"--default-topic-queues"`) ||
		strings.Contains(s.stderr.String(), "auto-create") {
		t.Errorf("a flag that is fixed at bootstrap and differs:\n%s", s.stderr.String())
	}

	// A folder belongs to one node of one cluster, and keeps its segment size.
	for flag, value := range map[string]string{
		"--node-id":                     "n2",
		"--cluster-name":                "Other",
		"--broker-name":                 "other-a",
		"--mapped-file-size-commit-log": "64MiB",
	} {
		s = startServer(t, serverArgs(dir, port, flag, value)...)
		if status := s.exit(); status != 1 ||
			!strings.Contains(lastLine(s.stderr.String()), flag) &&
				!strings.Contains(lastLine(s.stderr.String()), value) {
			t.Errorf("%s %s: status %d\n%s", flag, value, status, s.stderr.String())
		}
	}
	// A member that lost its Raft log could break its earlier votes: it is refused, not started empty.
	if err := os.RemoveAll(filepath.Join(dir, "raft")); err != nil {
		t.Fatal(err)
	}
	s = startServer(t, serverArgs(dir, port)...)
	if status := s.exit(); status != 1 ||
		!strings.Contains(lastLine(s.stderr.String()), "its Raft log in "+filepath.Join(dir, "raft")+" is gone") {
		t.Errorf("without a Raft log: status %d\n%s", status, s.stderr.String())
	}
}

func lastLine(s string) string {
	lines := strings.Split(strings.TrimSpace(s), "\n")
	return lines[len(lines)-1]
}

func TestServerRefusals(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "file"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		args []string
		want string
	}{
		{[]string{"--log-format", "xml", "--bootstrap-expect", "1"}, `raftmq: --log-format "xml": allowed: text, json`},
		{nil, "Choose how this node starts:\n  raftmq server --bootstrap-expect 1 "},
		{[]string{"--data-dir", filepath.Join(dir, "file", "below"), "--bootstrap-expect", "1"}, "not a directory"},
		{[]string{"extra"}, "raftmq: "},
	} {
		s := startServer(t, serverArgs(filepath.Join(dir, "data"), freePorts(t, 3), test.args...)...)
		if status := s.exit(); status != 1 || !strings.Contains(s.stderr.String(), test.want) ||
			strings.Count(s.stderr.String(), "\n")-strings.Count(s.stderr.String(), "\n  ") != 1 {
			t.Errorf("%q: status %d\n%s", test.args, status, s.stderr.String())
		}
	}
}
