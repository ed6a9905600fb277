package app

import (
	"io"
	"net"
	"strings"
	"testing"
)

func TestNothingIsLoggedAfterAServiceHasFailed(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	address := taken.Addr().String()
	t.Setenv("RAFTMQ_MISSPELLED", "1")
	for _, args := range [][]string{
		{"gateway", "--name-servers=127.0.0.1:1", "--listen", address},
		{"server", "--bootstrap-expect=1", "--timer-slack=false", "--data-dir", t.TempDir(),
			"--client-address", address, "--test-clock-offset-file", t.TempDir()},
	} {
		var log strings.Builder
		root := NewRoot()
		root.SetArgs(args)
		root.SetOut(io.Discard)
		root.SetErr(&log)
		cmd, err := root.ExecuteContextC(t.Context())
		if err == nil || !strings.Contains(log.String(), "RAFTMQ_MISSPELLED") {
			t.Fatalf("the %s must log a warning and then fail, but its error is %v:\n%s", args[0], err, &log)
		}
		newLogger("info", logJSON, cmd.ErrOrStderr()).Warn("a goroutine is late")
		if strings.Contains(log.String(), "a goroutine is late") {
			t.Errorf("the %s logs after its failure:\n%s", args[0], &log)
		}
	}
}
