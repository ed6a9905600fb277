package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"raftmq/cmd/raftmq/cli/clitest"
	"raftmq/cmd/raftmq/config"
	"raftmq/scripts/testkit"
	"raftmq/transport/api"
	"raftmq/transport/client"
)

// mainVariable makes this test binary be raftmq: the tests here run real processes.
const mainVariable = "TEST_IS_RAFTMQ"

func TestMain(m *testing.M) {
	if os.Getenv(mainVariable) != "" {
		main()
		return
	}
	testkit.SideBySide(5) // they mostly wait for their nodes
	os.Exit(m.Run())
}

// processEnv is the environment of a process that is raftmq. The race detector's pause at exit,
// which waits for reports, would add a second to each of many commands.
func processEnv() []string {
	return append(os.Environ(), mainVariable+"=1", "GORACE=atexit_sleep_ms=0")
}

// runRaftmq runs a command as from a shell, within a limit.
func runRaftmq(t *testing.T, stdin string, args ...string) (stdout, stderr string, err error) {
	t.Helper()
	return clitest.Run(t, newRoot(), stdin, args...)
}

// runPatiently is runRaftmq for a command that must get its answer, also from a node that stands still for a while.
func runPatiently(t *testing.T, stdin string, args ...string) (stdout, stderr string, err error) {
	t.Helper()
	return clitest.Run(t, clitest.Patient(newRoot(), args), stdin, args...)
}

// consumeAll returns the bodies that a topic has, as a new group g gets them.
func consumeAll(t *testing.T, topic, at string) string {
	t.Helper()
	var described struct{ Messages int }
	out := mustRunRaftmq(t, "", "topic", "describe", topic, "--json", at)
	if err := json.Unmarshal([]byte(out), &described); err != nil || described.Messages == 0 {
		t.Fatalf("%s%v", out, err)
	}
	return mustRunRaftmq(t, "", "consume", "--topic", topic, "--group=g", "--max", fmt.Sprint(described.Messages), at)
}

func mustRunRaftmq(t *testing.T, stdin string, args ...string) string {
	t.Helper()
	return clitest.MustRun(t, newRoot(), stdin, args...)
}

// Ports that freePorts takes: above those of jepsen/cluster, whose tests run at the same time, and below those that the
// system gives to outgoing connections. A test owns a block of them by listening at its first port, so that no other
// test of this machine takes the block while a node is down.
const firstPort, lastPort, portBlock = 25100, 32000, 30

// givenBlocks is how many blocks freePorts has looked at. A block that was given back rests as long as possible.
var givenBlocks atomic.Int64

// freePorts finds a port P so that P-2, where a node with client port P listens too, to P+width are the test's own.
func freePorts(t *testing.T, width int) int {
	t.Helper()
	if 3+width >= portBlock {
		t.Fatalf("a block of %d ports has no room for a width of %d", portBlock, width)
	}
	const blocks = (lastPort - firstPort) / portBlock
	for range blocks {
		base := firstPort + (os.Getpid()+int(givenBlocks.Add(1)))%blocks*portBlock
		guard, err := net.Listen("tcp", loopback(base))
		if err != nil {
			continue
		}
		if portsFree(base+1, 2+width) {
			t.Cleanup(func() { _ = guard.Close() })
			return base + 3
		}
		_ = guard.Close()
	}
	t.Fatal("no free ports")
	return 0
}

func portsFree(base, width int) bool {
	for p := base; p <= base+width; p++ {
		l, err := net.Listen("tcp", loopback(p))
		if err != nil {
			return false
		}
		// A process that another test starts has a copy of the socket until its exec, and would go on listening.
		if raw, err := l.(*net.TCPListener).SyscallConn(); err == nil {
			_ = raw.Control(func(fd uintptr) { _ = syscall.Shutdown(int(fd), syscall.SHUT_RDWR) })
		}
		_ = l.Close()
	}
	return true
}

// output gathers what a process prints; safe to read while it runs.
type output struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (o *output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.b.Write(p)
}

func (o *output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.b.String()
}

// server is a running "raftmq server".
type server struct {
	t              *testing.T
	cmd            *exec.Cmd
	stdout, stderr output
	done           chan struct{}
	err            error // after done
}

// steady are flags with which a busy machine causes no election. They make each election take longer, so a cluster of
// one node does without them.
var steady = []string{"--raft-heartbeat-timeout=3s", "--raft-election-timeout=3s"}

// serverArgs are those of a node that does not take a busy machine for a bad disk. A later flag wins.
func serverArgs(dir string, port int, more ...string) []string {
	at := func(i int) string { return fmt.Sprintf("127.0.0.1:%d", port+i) }
	return append([]string{"server", "--node-id", "n1", "--data-dir", dir, "--client-address", at(0), "--raft-address",
		at(1), "--gossip-address", at(2), "--http-address", at(3), "--disk-stall-timeout=5m",
		"--os-page-cache-busy-timeout=1m"}, more...)
}

func startServer(t *testing.T, args ...string) *server {
	t.Helper()
	return startProcess(t, exec.Command(os.Args[0], args...))
}

// startProcess runs a command that ends in this test binary as raftmq.
func startProcess(t *testing.T, cmd *exec.Cmd) *server {
	t.Helper()
	s := &server{t: t, cmd: cmd, done: make(chan struct{})}
	s.cmd.Env = processEnv()
	s.cmd.Stdout, s.cmd.Stderr = &s.stdout, &s.stderr
	if err := s.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		s.err = s.cmd.Wait()
		close(s.done)
	}()
	t.Cleanup(func() {
		_ = s.cmd.Process.Kill()
		<-s.done
	})
	return s
}

// ready waits until the node leads.
func (s *server) ready(port int) {
	s.t.Helper()
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); time.Sleep(20 * time.Millisecond) {
		select {
		case <-s.done:
			s.t.Fatalf("ended: %v\n%s%s", s.err, s.stdout.String(), s.stderr.String())
		default:
		}
		n := nodeStatusOf(fmt.Sprintf("127.0.0.1:%d", port))
		if n != nil && n.Ready {
			return
		}
	}
	s.t.Fatalf("not ready\n%s%s", s.stdout.String(), s.stderr.String())
}

// nodeStatusOf is a node's status, nil when it does not answer.
func nodeStatusOf(addr string) *api.NodeStatus {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	s, err := client.NodeStatus(ctx, addr)
	if err != nil {
		return nil
	}
	return s
}

// exit waits for the end and returns the status.
func (s *server) exit() int {
	s.t.Helper()
	select {
	case <-s.done:
	case <-time.After(time.Minute):
		s.t.Fatalf("did not end\n%s%s", s.stdout.String(), s.stderr.String())
	}
	var e *exec.ExitError
	if errors.As(s.err, &e) {
		return e.ExitCode()
	}
	if s.err != nil {
		s.t.Fatal(s.err)
	}
	return 0
}

// anyDisk keeps a node from warning about the machine's disk, unless that is nearly full.
var anyDisk = []string{"--disk-space-clean-forcibly-ratio", "95", "--disk-space-warning-level-ratio", "98"}

// TestLeaderHasCaughtUp: a node that takes writes also serves reads. Its slow election ends after its ports are open.
func TestLeaderHasCaughtUp(t *testing.T) {
	if testing.Short() {
		t.Skip("it starts a node")
	}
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
		{nil, `raftmq: --bootstrap-expect "0": `},
		{[]string{"--data-dir", filepath.Join(dir, "file", "below"), "--bootstrap-expect", "1"}, "not a directory"},
		{[]string{"extra"}, "raftmq: "},
	} {
		s := startServer(t, serverArgs(filepath.Join(dir, "data"), freePorts(t, 3), test.args...)...)
		if status := s.exit(); status != 1 || !strings.Contains(s.stderr.String(), test.want) ||
			strings.Count(s.stderr.String(), "\n") != 1 {
			t.Errorf("%q: status %d\n%s", test.args, status, s.stderr.String())
		}
	}
}

// TestClusterScript goes through scripts/cluster as a person would.
func TestClusterScript(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts and stops a cluster several times")
	}
	if _, err := exec.LookPath("bash"); err != nil {
		t.Skip(err)
	}
	dir := filepath.Join(t.TempDir(), "c")
	port := freePorts(t, 23)
	run := func(args ...string) (stdout, stderr string, ok bool) {
		t.Helper()
		cmd := exec.Command("bash", append([]string{"../../scripts/cluster", "-d", dir}, args...)...)
		cmd.Env = append(processEnv(), "RAFTMQ_BIN="+os.Args[0])
		var out, errOut bytes.Buffer
		cmd.Stdout, cmd.Stderr = &out, &errOut
		err := cmd.Run()
		return strings.TrimSpace(out.String()), errOut.String(), err == nil
	}
	must := func(args ...string) string {
		t.Helper()
		out, errOut, ok := run(args...)
		if !ok {
			t.Fatalf("%s failed: %s%s", args, out, errOut)
		}
		return out
	}
	refused := func(want string, args ...string) {
		t.Helper()
		out, errOut, ok := run(args...)
		if ok || !strings.Contains(errOut, want) {
			t.Errorf("%s: %q %q, want a refusal with %q", args, out, errOut, want)
		}
	}
	t.Cleanup(func() { run("down") })

	refused("no cluster in", "status")
	refused("allowed: 1 to 9", "up", "-n", "10")
	refused("allowed: text, json", "up", "-n", "1", "-p", fmt.Sprint(port), "--", "--log-format", "xml")
	busy, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port+13))
	if err != nil {
		t.Fatal(err)
	}
	refused(fmt.Sprintf("port %d (n2's HTTP port) is in use", port+13), "up", "-p", fmt.Sprint(port))
	_ = busy.Close()

	must(append([]string{"up", "-p", fmt.Sprint(port), "--", "--mapped-file-size-commit-log", "1MiB"}, steady...)...)
	at := func(n int) string { return fmt.Sprintf("127.0.0.1:%d", port+10*(n-1)) }
	if got, want := must("addresses"), at(1)+";"+at(2)+";"+at(3); got != want {
		t.Errorf("addresses %q, want %q", got, want)
	}
	answer := func(question string) (out string) { // The script gives a node one second.
		testkit.Eventually(t, "an answer to "+question, func() (ok bool) {
			out, _, ok = run(question)
			return ok
		})
		return out
	}
	leader := answer("leader")
	if len(leader) != 1 || leader < "1" || leader > "3" {
		t.Fatalf("leader %q", leader)
	}
	follower := "1"
	if leader == "1" {
		follower = "2"
	}
	mustRunRaftmq(t, "hello\n", "produce", "--topic", "t", "--name-servers="+must("addresses"))
	refused("runs already", "up")
	refused("runs already", "start", follower)
	refused("stop it first", "wipe", follower)
	refused("no node 4", "kill", "4")
	refused("a cluster of 3", "up", "-n", "1")

	must("kill", leader)
	refused("does not run", "kill", leader)
	must("start", leader)
	must("stop", follower)
	if out, _, ok := run("status"); ok || !strings.Contains(out, "stopped") {
		t.Errorf("status with a node down: %s", out)
	}
	must("wipe", follower)
	if _, err := os.Stat(filepath.Join(dir, "n"+follower, "data")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("wiped folder: %v", err)
	}
	must("start", follower)
	// start has waited for it
	mustRunRaftmq(t, "", "cluster", "wait", "--nodes", "n"+follower, "--timeout", "1s",
		"--name-servers="+must("addresses"))
	must("pause", follower)
	if out, _, _ := run("status"); !strings.Contains(out, "paused") {
		t.Errorf("status with a node paused: %s", out)
	}
	must("resume", follower)
	if out := answer("status"); strings.Count(out, "running") != 3 {
		t.Errorf("status: %s", out)
	}
	if out := must("logs", "1", "-n", "1"); out == "" {
		t.Error("no log")
	}
	must("down")
	refused("a majority is needed", "start", "1")
	must("start", "2", "3")
	if out := mustRunRaftmq(t, "", "consume", "--topic", "t", "--group", "g", "--max", "1",
		"--name-servers="+must("addresses")); out != "hello\n" {
		t.Errorf("after all: %q", out)
	}
	must("pause", "2")
	must("down") // also what is paused
	if out, _, _ := run("status"); strings.Count(out, "stopped") != 3 {
		t.Errorf("status after down: %s", out)
	}

	// A pid that has gone to another process is not ours.
	other := exec.Command("sleep", "60")
	if err := other.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() {
		_ = other.Process.Kill()
		_ = other.Wait()
	}()
	if err := os.WriteFile(filepath.Join(dir, "n1", "pid"), fmt.Appendf(nil, "%d\n1\n", other.Process.Pid),
		0o600); err != nil {
		t.Fatal(err)
	}
	refused("does not run", "kill", "1")
	if err := other.Process.Signal(syscall.Signal(0)); err != nil {
		t.Errorf("a process that is not ours was signalled: %v", err)
	}
}
