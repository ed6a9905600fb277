package processtest

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"raftmq/commitlog/suggest"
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
	out, errOut, err := runPatiently(s.t, stdin, s.args(command)...)
	if err == nil || !strings.Contains(errOut+err.Error(), want) {
		s.t.Errorf("%s: %s%s%v, want %q", command, out, errOut, err, want)
	}
}

// Clients choose the names of groups. The commands that are suggested for them work in a shell.
func TestSuggestedCommandsWork(t *testing.T) {
	s := newShell(t)
	for _, name := range []string{"g|id", "--yes"} {
		for _, command := range []string{"topic create", "group set", "group describe", "dlq show"} {
			script := `raftmq() { printf '%s\n' "$@"; }; ` + suggest.Command(command, name)
			words, err := exec.Command("sh", "-c", script).Output()
			if err != nil {
				t.Fatal(err)
			}
			args := strings.Fields(string(words))
			args = slices.Insert(args, 2, "--name-servers="+s.address)
			if out := mustRunRaftmq(t, "", args...); !strings.Contains(out, name) && command != "dlq show" {
				t.Errorf("%q:\n%s", args, out)
			}
		}
		mustRunRaftmq(t, "x\n", "produce", "--topic", name, "--name-servers="+s.address)
	}
}
