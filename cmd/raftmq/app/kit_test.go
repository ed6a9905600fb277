package app

import (
	"testing"

	"raftmq/cmd/raftmq/cli/clitest"
)

func runRaftmq(t *testing.T, stdin string, args ...string) (stdout, stderr string, err error) {
	t.Helper()
	return clitest.Run(t, NewRoot(), stdin, args...)
}

func mustRunRaftmq(t *testing.T, stdin string, args ...string) string {
	t.Helper()
	return clitest.MustRun(t, NewRoot(), stdin, args...)
}
