package processtest

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"raftmq/scripts/testkit"
	"raftmq/transport/remoting"
)

// clusterScript returns a function that runs scripts/cluster for the cluster in dir, which is stopped after the test.
func clusterScript(t *testing.T, dir string) func(args ...string) (stdout, stderr string, ok bool) {
	t.Helper()
	if _, err := exec.LookPath("bash"); err != nil {
		t.Skip(err)
	}
	run := func(args ...string) (stdout, stderr string, ok bool) {
		cmd := exec.Command("bash", append([]string{"../../../scripts/cluster", "-d", dir}, args...)...)
		cmd.Env = append(processEnv(), "RAFTMQ_BIN="+os.Args[0])
		var out, errOut bytes.Buffer
		cmd.Stdout, cmd.Stderr = &out, &errOut
		err := cmd.Run()
		return strings.TrimSpace(out.String()), errOut.String(), err == nil
	}
	testkit.CleanupCommand(t, "bash", "../../../scripts/cluster", "-d", dir, "down")
	return run
}

// TestClusterScript goes through scripts/cluster as a person would.
func TestClusterScript(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "c")
	port := freePorts(t, 23)
	run := clusterScript(t, dir)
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

// TestClusterScriptWaitsForRoutes checks that a client which starts right after "scripts/cluster up" finds each broker
// group through each node. A broker group has a topic with its own name.
func TestClusterScriptWaitsForRoutes(t *testing.T) {
	t.Parallel()
	port := freePorts(t, 23)
	run := clusterScript(t, filepath.Join(t.TempDir(), "c"))
	up := []string{"up", "-n", "1", "--groups", "3", "-p", fmt.Sprint(port)}
	_, said, ok := run(slices.Concat(up, []string{"--", "--mapped-file-size-commit-log", "1MiB"}, anyDisk, steady)...)
	if !ok || strings.Contains(said, "no route") {
		t.Fatalf("up: %s", said)
	}
	for node := range 3 {
		client := connectTo(t, loopback(port+10*node))
		for _, topic := range []string{"raftmq-a", "raftmq-b", "raftmq-c"} {
			response := client.ask(remoting.RequestGetRouteInfoByTopic, nil, "topic", topic)
			if response.Code != remoting.ResponseSuccess {
				t.Errorf("n%d has no route for %s: code %d, %s", node+1, topic, response.Code, response.Remark)
			}
		}
	}
}
