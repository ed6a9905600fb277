// Package processtest tests the commands and the server as real processes. The quick layer skips these tests.
//
// Every node is started by startServer with serverArgs and freePorts. On top of that, newShell gives one node,
// startTrio three nodes, and startGroups several broker groups.
package processtest

import (
	"encoding/json"
	"fmt"
	"os"
	"testing"

	"raftmq/cmd/raftmq/app"
	"raftmq/cmd/raftmq/cli/clitest"
	"raftmq/scripts/testkit"
)

// mainVariable makes this test binary be raftmq: the tests here run real processes.
const mainVariable = "TEST_IS_RAFTMQ"

func TestMain(m *testing.M) {
	if os.Getenv(mainVariable) != "" {
		app.Main()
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
	return clitest.Run(t, app.NewRoot(), stdin, args...)
}

// runPatiently is runRaftmq for a command that must get its answer, also from a node that stands still for a while.
func runPatiently(t *testing.T, stdin string, args ...string) (stdout, stderr string, err error) {
	t.Helper()
	return clitest.Run(t, clitest.Patient(app.NewRoot(), args), stdin, args...)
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
	return clitest.MustRun(t, app.NewRoot(), stdin, args...)
}
