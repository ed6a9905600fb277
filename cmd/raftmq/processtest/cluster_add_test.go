package processtest

import (
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// TestClusterAdd: it adds a node that reaches no other one, and one that was removed by force. For
// all others it gives the reason why it does not.
func TestClusterAdd(t *testing.T) {
	t.Parallel()
	base := t.TempDir()
	port := freePorts(t, 7)
	at := func(i int) string { return fmt.Sprintf("127.0.0.1:%d", port+i) }
	flags := append([]string{"--mapped-file-size-commit-log", "1MiB"}, steady...)
	first := startServer(t, serverArgs(filepath.Join(base, "n1"), port, append(flags, "--bootstrap-expect=1")...)...)
	first.ready(port)
	// No node runs at the address given by --join.
	args := serverArgs(filepath.Join(base, "n2"), port+4, append(flags, "--join", loopback(freePorts(t, 0)))...)
	args[2] = "n2"
	second := startServer(t, args...)
	name := "--name-servers=" + at(0)
	if out, _, err := runRaftmq(t, "", "node", "drain", name); err == nil ||
		!strings.Contains(err.Error(), "n1 is the only member: no other node could take over") {
		t.Errorf("drain of a node alone: %s%v", out, err)
	}
	refused := func(want string, args ...string) {
		t.Helper()
		out, _, err := runRaftmq(t, "", append([]string{"cluster", "add", name}, args...)...)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%v: %s%v, want %q", args, out, err, want)
		}
	}
	refused("name the node by its id")
	refused("is not a host:port", "--gossip", "nowhere")
	refused("gossip does not know n2; start it with --join", "n2")
	refused("connection refused", "--gossip", fmt.Sprintf("127.0.0.1:%d", freePorts(t, 0)))
	// It may still be about to open its port.
	var out string
	eventually(t, func() string {
		var err error
		if out, _, err = runRaftmq(t, "", "cluster", "add", name, "--gossip", at(6)); err != nil {
			return fmt.Sprint(err, "\n", second.stdout.String(), second.stderr.String())
		}
		return "success"
	}, "^success$")
	if !strings.HasSuffix(out, "n2 is a voter\n") {
		t.Errorf("add --gossip says %s", out)
	}
	if out := mustRunRaftmq(t, "", "cluster", "add", name, "n2", "--promote"); out != "n2 is a voter\n" {
		t.Errorf("add of a voter says %s", out)
	}
	mustRunRaftmq(t, "", "cluster", "wait", name)
	// A drain is seen in the status, and can be taken back.
	if out := mustRunRaftmq(t, "", "node", "drain", "--force", "--clients-ask-every", "0s",
		"--name-servers="+at(4)); !strings.Contains(out, "n2 is drained") {
		t.Errorf("drain says %s", out)
	}
	if out := mustRunRaftmq(t, "", "cluster", "status", name); !strings.Contains(out, "follower, draining") ||
		!strings.Contains(out, "node drain --cancel --name-servers "+at(4)) {
		t.Errorf("status of a node that is drained:\n%s", out)
	}
	mustRunRaftmq(t, "", "node", "drain", "--cancel", "--name-servers="+at(4))
	if out := mustRunRaftmq(t, "", "cluster", "status", name); strings.Contains(out, "drain") {
		t.Errorf("status after the drain was taken back:\n%s", out)
	}
	// n1 leads: of two voters it stays a majority of what is left.
	mustRunRaftmq(t, "", "cluster", "transfer", "--to", "n1", name)
	mustRunRaftmq(t, "", "cluster", "remove", "n2", "--force", name)
	if out := mustRunRaftmq(t, "", "cluster", "add", name, "n2"); !strings.HasPrefix(out, "n2 may join again\n") ||
		!strings.HasSuffix(out, "n2 is a voter\n") {
		t.Errorf("add after remove --force says %s", out)
	}
	mustRunRaftmq(t, "", "cluster", "wait", name)
	mustRunRaftmq(t, "", "node", "leave", "--name-servers="+at(4))
	if status := second.exit(); status != 0 {
		t.Errorf("n2 left with status %d", status)
	}
	refused("n2 has left; wipe its data folder", "n2")
	_ = first.cmd.Process.Signal(syscall.SIGTERM)
	first.exit()
}
