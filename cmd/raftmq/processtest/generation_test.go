package processtest

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"raftmq/scripts/testkit"
	"raftmq/transport/api"
	"raftmq/transport/remoting"
)

// site is a cluster of three whose nodes are lost and come back.
type site struct {
	*trio
	access []string // flags of the tools
	sent   []string // the messages that the newest generation must have
	groups int
}

func startSite(t *testing.T, flags ...string) *site {
	dirs := [3]string{filepath.Join(t.TempDir(), "d"), filepath.Join(t.TempDir(), "d"), filepath.Join(t.TempDir(), "d")}
	s := &site{trio: startTrio(t, dirs, flags...)}
	s.settle()
	return s
}

// run runs a tool against one node.
func (s *site) run(i int, stdin string, args ...string) (string, error) {
	out, errOut, err := runPatiently(s.t, stdin,
		slices.Concat(args, s.access, []string{"--name-servers", s.addr(i)})...)
	if err != nil {
		err = fmt.Errorf("%w: %s", err, errOut)
	}
	return out, err
}

func (s *site) must(i int, stdin string, args ...string) string {
	s.t.Helper()
	out, err := s.run(i, stdin, args...)
	if err != nil {
		s.t.Fatalf("%s: %v\n%s\n%s", args, err, out, tail(s.servers[i].stderr.String()))
	}
	return out
}

// settle waits until all three nodes vote and have everything.
func (s *site) settle() {
	s.t.Helper()
	eventually(s.t, func() string {
		out, _ := s.run(2, "", "cluster", "status", "--json")
		return fmt.Sprint(strings.Count(out, `"suffrage": "voter"`), " votes ", out)
	}, "^9 votes")
	s.must(2, "", "cluster", "wait", "--timeout", "1m")
}

func (s *site) send(i int, bodies ...string) {
	s.t.Helper()
	s.must(i, strings.Join(bodies, "\n")+"\n", "produce", "--topic", "t", "--timeout", "1m")
	s.sent = append(s.sent, bodies...)
}

// expectAll reads the topic with a new group.
func (s *site) expectAll(i int) {
	s.t.Helper()
	s.groups++
	got := strings.Fields(s.must(i, "", "consume", "--topic", "t", "--group", fmt.Sprint("g", s.groups), "--from",
		"first", "--max", fmt.Sprint(len(s.sent)), "--timeout", "1m"))
	if slices.Sort(got); !slices.Equal(got, slices.Sorted(slices.Values(s.sent))) {
		s.t.Fatalf("consumed %q, acknowledged were %q", got, s.sent)
	}
}

func (s *site) killAll() {
	for i := range s.servers {
		s.kill(i)
	}
}

func (s *site) recover(i int) string {
	s.t.Helper()
	out := mustRunRaftmq(s.t, "", "cluster", "recover", "--data-dir", s.dirs[i], "--yes")
	if !strings.Contains(out, "aside before they are started again") || !strings.Contains(out, "the only copy") {
		s.t.Errorf("the command does not advise keeping the data folders of the other nodes:\n%s", out)
	}
	return out
}

func (s *site) expectReplaced(nodes ...int) {
	s.t.Helper()
	for _, i := range nodes {
		status, last := s.servers[i].exit(), lastLine(s.servers[i].stderr.String())
		if status != 1 || !strings.Contains(last, "has replaced by") || !strings.Contains(last, "an empty folder") {
			s.t.Fatalf("n%d ended with status %d: %s", i+1, status, last)
		}
	}
}

func (s *site) startEmpty(i int) {
	s.dirs[i] = filepath.Join(s.t.TempDir(), "d")
	s.start(i)
}

// Newer-Generation-Wins: the old majority has gone on without n3 and has a higher term when it returns.
func TestOldMajorityReturns(t *testing.T) {
	t.Parallel()
	s := startSite(t)
	s.send(0, "a", "b")
	s.healthy()
	early, late := filepath.Join(t.TempDir(), "backup"), filepath.Join(t.TempDir(), "backup")
	s.must(0, "", "cluster", "backup", early, "--from", "n1")
	s.kill(2)
	s.must(0, "lost\n", "produce", "--topic", "t", "--timeout", "1m")
	testkit.Eventually(t, "both nodes have stored it", func() bool {
		one, other := nodeStatusOf(s.addr(0)), nodeStatusOf(s.addr(1))
		return one != nil && other != nil && one.LogMax == other.LogMax
	})
	s.must(0, "", "cluster", "backup", late, "--from", nodeStatusOf(s.addr(0)).LeaderID)
	s.kill(0)
	s.kill(1)

	s.recover(2)
	s.start(2)
	s.send(2, "c", "d")
	s.start(0)
	s.start(1)
	s.expectReplaced(0, 1)
	s.send(2, "e")
	s.expectAll(2)
	if out, errOut, status := runStore(t, "compare", s.dirs[0], "--broker", s.addr(2)); status != 1 ||
		strings.Count(out, "by id ") != 1 {
		t.Errorf("the old folder has one message that was lost, and compare says: %s%s", out, errOut)
	}

	// A supervisor starts them again while the recovered node is down.
	s.kill(2)
	s.start(0)
	s.start(1)
	s.expectReplaced(0, 1)

	s.start(2)
	s.startEmpty(0)
	s.startEmpty(1)
	s.settle()
	s.kill(2)
	s.send(0, "f")
	s.expectAll(0)

	// A backup is continued. The point with the message that the recovery has lost stays.
	for _, dir := range []string{early, late} {
		s.must(0, "", "cluster", "backup", dir, "--from", "n1")
		points := listedPoints(t, dir)
		if len(points) != 2 || points[0].BrokerGroupID == points[1].BrokerGroupID {
			t.Fatalf("%+v", points)
		}
		for _, p := range points {
			mustRunRaftmq(t, "", "cluster", "restore", dir, "--check", "--point", p.Name)
		}
	}

	// A second recovery, of a node that has snapshots, ends the second generation.
	s.kill(0)
	s.kill(1)
	s.recover(0)
	s.start(0)
	s.send(0, "g")
	s.start(1)
	s.start(2)
	s.expectReplaced(1, 2)
	s.expectAll(0)
}

func TestOldMajorityReturnsToSecuredCluster(t *testing.T) {
	t.Parallel()
	c, dir := startSecured(t)
	s := &site{trio: c, access: []string{"--credentials", filepath.Join(dir, "tools.yml")}}
	s.settle()
	s.send(0, "a")
	s.settle()
	s.killAll()
	s.recover(2)
	s.start(2)
	s.send(2, "b")
	s.start(0)
	s.start(1)
	s.expectReplaced(0, 1)
	s.expectAll(2)
}

// Of two survivors that were both recovered, none can be preferred. Both serve, and the operator is told. A restore
// with --replace ends them, and a plain one does not.
func TestRecoveryOfTwoSurvivors(t *testing.T) {
	t.Parallel()
	s := startSite(t, "--raft-log-store", "bolt")
	s.send(0, "a")
	s.healthy()
	s.killAll()
	for _, i := range []int{1, 2} {
		s.recover(i)
		s.start(i)
		s.servers[i].ready(s.ports[i])
	}
	status := shell{t, s.addr(2)}.output("cluster status")
	eventually(t, status, "n2 at .* is not let in: .* both were recovered.* keep their data folders.*quorum-loss.md")
	s.send(2, "b")
	s.expectAll(2)

	backup := filepath.Join(t.TempDir(), "backup")
	s.must(2, "", "cluster", "backup", backup)
	restore := func(flags ...string) {
		s.dirs[0] = filepath.Join(t.TempDir(), "d")
		mustRunRaftmq(t, "", append([]string{"cluster", "restore", backup, "--data-dir", s.dirs[0], "--node-id", "n1",
			"--raft-address", loopback(s.ports[0] + 1)}, flags...)...)
		s.start(0)
	}
	restore()
	eventually(t, status, "n1 at .* is not let in: .* bootstrapped separately")
	s.kill(0)
	restore("--replace")
	s.expectReplaced(1, 2)
	s.expectAll(0)

	// The operator changes their mind, and recovers a node that was replaced.
	if out := s.recover(2); !strings.Contains(out, "ends that cluster") {
		t.Errorf("no warning:\n%s", out)
	}
	s.start(2)
	s.expectReplaced(0)
	s.expectAll(2)
}

// A recovery is interrupted after each of its steps. The node then leads neither cluster, and a second run finishes.
func TestInterruptedRecovery(t *testing.T) {
	t.Parallel()
	s := startSite(t, "--raft-log-store", "bolt", "--mapped-file-size-commit-log", "1MiB", "--max-hash-slot-num", "100",
		"--max-index-num", "1000")
	for _, body := range []string{"a", "b"} {
		s.send(0, body)
		s.healthy()
		s.call(2, &remoting.Command{Code: api.TakeSnapshot.Code, Body: []byte("{}")})
	}
	s.send(0, "c")
	s.settle()
	s.killAll()
	before, after := copyFolder(t, s.dirs[2], t.TempDir()), s.dirs[2]
	s.recover(2)
	for steps := 1; steps <= 3; steps++ {
		dir := copyFolder(t, before, t.TempDir())
		identity, err := os.ReadFile(filepath.Join(after, "node.json"))
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, "node.json"), identity, 0o600)
		}
		if err == nil && steps == 3 { // The former snapshots are removed.
			err = os.RemoveAll(filepath.Join(dir, "raft", "snapshots"))
		}
		if err != nil {
			t.Fatal(err)
		}
		s.dirs[2] = dir
		if steps > 1 {
			copyFolder(t, filepath.Join(after, "raft", "snapshots"), filepath.Join(dir, "raft", "snapshots"))
		} else if s.start(2); s.servers[2].exit() != 1 ||
			!strings.Contains(s.servers[2].stderr.String(), "run raftmq cluster recover again") {
			t.Fatalf("the start after the first step:\n%s", s.servers[2].stderr.String())
		}
		s.recover(2)
		s.start(2)
		s.expectAll(2)
		s.kill(2)
	}
}

func copyFolder(t *testing.T, from, to string) string {
	t.Helper()
	if err := os.CopyFS(to, os.DirFS(from)); err != nil {
		t.Fatal(err)
	}
	return to
}
