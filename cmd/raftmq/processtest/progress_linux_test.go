package processtest

import (
	"path/filepath"
	"strings"
	"testing"

	"raftmq/commitlog/golden"
)

// withBars waits for the end of a command that shows bars with these titles and erases them. It returns its output.
func (term *terminal) withBars(titles ...string) string {
	term.t.Helper()
	out := term.ends(0)
	for _, title := range titles {
		term.shows(title + " [")
	}
	if screen := term.screen.String(); !strings.HasSuffix(screen, "\r\x1b[K") || strings.Contains(out, "\x1b") {
		term.t.Errorf("%q: the terminal has %q, and standard output %q", term.cmd.Args[1:], screen, out)
	}
	return out
}

func TestLongCommandsShowProgress(t *testing.T) {
	t.Parallel()
	s, dir := newShell(t), t.TempDir()
	saved, data := filepath.Join(dir, "backup"), filepath.Join(dir, "data")
	s.run(strings.Repeat(strings.Repeat("x", 1<<20)+"\n", 17), "produce --topic t")
	s.terminal("cluster backup " + saved).withBars("copying")
	onTerminal(t, "cluster", "restore", saved, "--check").withBars("checking")
	onTerminal(t, "cluster", "restore", saved, "--data-dir", data, "--node-id", "n1").withBars("restoring")
	onTerminal(t, "store", "verify", data).withBars("verifying")
	onTerminal(t, "cluster", "import", golden.Unpack(t, "4.9.4-clean"), filepath.Join(dir, "imported")).
		withBars("reading", "copying", "checking")

	// On a terminal the log is summed in pieces, with the same result.
	logSum := func(out string) string {
		row := strings.Fields(strings.Split(out, "\n")[1])
		return strings.Join(row[len(row)-2:], " ")
	}
	got := logSum(s.terminal("cluster verify").withBars("verifying"))
	if out, errOut, err := runRaftmq(t, "", s.args("cluster verify")...); err != nil || errOut != "" ||
		logSum(out) != got {
		t.Errorf("%s on a terminal, and without one:\n%s%s%v", got, out, errOut, err)
	}
}

func TestDrainShowsTheTimeLeft(t *testing.T) {
	t.Parallel()
	c := startTrio(t, [3]string{t.TempDir(), t.TempDir(), t.TempDir()})
	mustRunRaftmq(t, "", "cluster", "wait", "--timeout", "60s", c.nameServers())
	leader := mustRunRaftmq(t, "", "cluster", "leader", c.nameServers())
	for i := range c.servers {
		if strings.Contains(leader, c.addr(i)) {
			onTerminal(t, "node", "drain", "--clients-ask-every", "10m", "-n", c.addr(i)).shows("draining [", "s left")
			return
		}
	}
	t.Errorf("the leader is %s", leader)
}
