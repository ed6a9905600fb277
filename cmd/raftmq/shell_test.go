package main

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
)

// shell runs commands against a node of its own.
type shell struct {
	t       *testing.T
	address string
}

func newShell(t *testing.T, serverFlags ...string) shell {
	t.Helper()
	port := freePorts(t, 3)
	serverFlags = append(serverFlags, "--bootstrap-expect", "1")
	startServer(t, serverArgs(filepath.Join(t.TempDir(), "data"), port, serverFlags...)...).ready(port)
	return shell{t, fmt.Sprint("127.0.0.1:", port)}
}

func (s shell) args(command string) []string {
	return append(strings.Fields(command), "--name-servers="+s.address)
}

// run returns the output of a command that succeeds and prints the wanted texts, in which all spaces count as one.
func (s shell) run(stdin, command string, wants ...string) string {
	s.t.Helper()
	out := mustRunRaftmq(s.t, stdin, s.args(command)...)
	for _, want := range wants {
		if !strings.Contains(strings.Join(strings.Fields(out), " "), want) {
			s.t.Errorf("%s: %q is missing:\n%s", command, want, out)
		}
	}
	return out
}

func (s shell) refused(stdin, command, want string) {
	s.t.Helper()
	out, errOut, err := runRaftmq(s.t, stdin, s.args(command)...)
	if err == nil || !strings.Contains(errOut+err.Error(), want) {
		s.t.Errorf("%s: %s%s%v, want %q", command, out, errOut, err, want)
	}
}
