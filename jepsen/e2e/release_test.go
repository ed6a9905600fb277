package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"raftmq/fsm/command"
	"raftmq/jepsen/cluster"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

// The commits whose stores and nodes every later version works with.
const (
	firstRelease  = "9a09031"
	secondRelease = "ac4ea71"
	thirdRelease  = "88ee2c3"
	fourthRelease = "ef36977"
	fifthRelease  = "cee7e9d3"
)

// releaseLevels are the highest feature levels of the releases.
var releaseLevels = map[string]int{
	firstRelease: 2, secondRelease: 4, thirdRelease: 5, fourthRelease: 6, fifthRelease: 7,
}

var (
	releaseBuilds sync.Map // of commits to functions that build them once
	errNoHistory  = errors.New("the release is not in this clone")
)

// releasedBinary builds raftmq as it was released; the test is skipped in a clone without history.
func releasedBinary(t *testing.T, commit string) string {
	t.Helper()
	once := sync.OnceValues(func() (string, error) { return buildRelease(commit) })
	build, _ := releaseBuilds.LoadOrStore(commit, once)
	bin, err := build.(func() (string, error))()
	if errors.Is(err, errNoHistory) {
		t.Skip(err)
	} else if err != nil {
		t.Fatal(err)
	}
	return bin
}

func buildRelease(commit string) (string, error) {
	source, err := cluster.Source(context.Background())
	if err != nil {
		return "", err
	}
	tree := filepath.Join(binDir, commit)
	archive, bin := tree+".tar", filepath.Join(binDir, "raftmq-"+commit)
	if out, err := exec.Command("git", "-C", source, "archive", "-o", archive, commit).CombinedOutput(); err != nil {
		return "", fmt.Errorf("%s: %w: %w, %s", commit, errNoHistory, err, out)
	}
	for _, step := range [][]string{
		{"mkdir", tree},
		{"tar", "-xf", archive, "-C", tree},
		{"go", "build", "-C", tree, "-trimpath", "-o", bin, "./cmd/raftmq"}, // Go's cache knows it in any folder.
	} {
		if out, err := exec.Command(step[0], step[1:]...).CombinedOutput(); err != nil {
			return "", fmt.Errorf("%v: %w, %s", step, err, out)
		}
	}
	return bin, nil
}

// released is a cluster that an earlier release has formed. From 0.2 on it has keys and users, in the modes that also
// serve clients without them.
type released struct {
	*scriptCluster
	old   string // the release's raftmq
	level int
	flags []string
	kept  []keepsake

	leaderAddr string
	leading    *client.Client // to leaderAddr
	lastUse    time.Time      // of leading

	fromBackup bool
}

// eachRelease runs a test with a cluster of each release.
func eachRelease(t *testing.T, test func(*released)) {
	nightly(t)
	t.Parallel()
	for commit, level := range releaseLevels {
		t.Run(commit, func(t *testing.T) {
			t.Parallel()
			old := releasedBinary(t, commit)
			r := &released{scriptCluster: newScript(t, old), old: old, level: level}
			r.flags = steadyFlags("--transaction-timeout", "1h")
			var modes []string
			if r.hasUsers() {
				r.must(old, "security", "init", r.security(""), "--node", "n1=127.0.0.1", "--node", "n2=127.0.0.1",
					"--node", "n3=127.0.0.1")
				modes = []string{"--tls-mode", "permissive", "--access-control", "permissive"}
			}
			r.up(append(modes, r.flags...)...)
			r.settle()
			test(r)
		})
	}
}

func (r *released) hasUsers() bool { return r.level >= releaseLevels[secondRelease] }

func (r *released) security(name string) string { return filepath.Join(r.dir, "security", name) }

// settle waits for all nodes, and connects to the leader.
func (r *released) settle() {
	r.t.Helper()
	r.tool("cluster", "wait")
	r.connect(r.leaderNode().Addrs.Client)
}

func (r *released) connect(leaderAddr string) {
	r.t.Helper()
	r.leaderAddr, r.leading, r.lastUse = leaderAddr, dial(r.t, leaderAddr), time.Now()
}

// invoke sends a request to the leader. A node closes a connection that has been idle for two minutes, and the commands
// between two requests can take that long on a busy machine.
func (r *released) invoke(cmd *remoting.Command) *remoting.Command {
	r.t.Helper()
	if time.Since(r.lastUse) > time.Minute {
		r.connect(r.leaderAddr)
	}
	r.lastUse = time.Now()
	return invoke(r.t, r.leading, cmd)
}

func (r *released) leaderNode() *cluster.Node {
	n, _ := strconv.Atoi(r.leader())
	return r.node(n)
}

// TestReleasesKeepTheirData: a cluster of each release is upgraded node by node under load, rolled back, upgraded again
// and raised. At each stage it gets all kinds of data that the release has, and keeps what it had. In the end consumers
// get all that is theirs, no send has failed, and the release's backup is restored.
func TestReleasesKeepTheirData(t *testing.T) {
	eachRelease(t, func(r *released) {
		t, this := r.t, serverBin(r.t)
		const topic, queues = "load", 4
		r.tool("topic", "create", topic, "--queues", strconv.Itoa(queues))
		r.store("released")
		first := slices.Clone(r.kept)
		backup, continued := filepath.Join(t.TempDir(), "backup"), filepath.Join(t.TempDir(), "continued")
		fromLeader := func() string { return " --from n" + r.leader() } // A follower may lack the last change.
		r.administer(r.old, "cluster backup "+backup+fromLeader())
		r.administer(r.old, "cluster backup "+continued)
		l := startLoad(t, r.addrs(), topic, 0)

		r.stage(this, "2")
		r.store("mixed")
		r.stage(this, "1", "3")
		r.store("upgraded")
		beforeRollback := slices.Clone(r.kept)
		r.administer(this, "cluster backup "+continued+fromLeader())
		r.stage(r.old, "3", "2", "1")
		r.wantLevels("rolled back", [3]int{r.level, r.level, r.level}, r.level)
		r.store("back")
		r.stage(this, "1", "2", "3")
		r.tool("cluster", "upgrade")
		newest := int(command.Newest)
		r.stage(this, r.leader())
		r.wantLevels("raised", [3]int{newest, newest, newest}, newest)
		l.check(t, r.scriptCluster, topic, queues)
		r.finish()
		r.cluster("down")

		for _, restore := range []struct {
			bin, backup string
			kept        []keepsake
		}{{this, backup, first}, {r.old, continued, beforeRollback}} {
			r.bin, r.fromBackup = restore.bin, true
			r.scriptCluster, r.kept = r.restored(restore.backup, 1, r.flags), restore.kept
			r.kept = slices.DeleteFunc(r.kept, func(k keepsake) bool { return k.needsKeys })
			r.settle()
			r.check()
			r.cluster("down")
		}
	})
}

// stage restarts nodes with a raftmq. Then each node has all data, and the same as the others.
func (r *released) stage(bin string, nodes ...string) {
	r.t.Helper()
	r.t.Logf("restarting %v with %s", nodes, filepath.Base(bin))
	r.roll(bin, nodes...)
	r.settle()
	r.check()
	r.tool("cluster", "verify")
}

// TestWorkInFlightOutlastsTheUpgradeFromTheThirdRelease: a popped message and an open transaction of 0.3 stay while the
// nodes are upgraded, a leader of each release serves followers of the other, and the new commands work on them.
func TestWorkInFlightOutlastsTheUpgradeFromTheThirdRelease(t *testing.T) {
	nightly(t)
	t.Parallel()
	s := startScript(t, releasedBinary(t, thirdRelease),
		steadyFlags("--mapped-file-size-commit-log", "16MiB", "--transaction-timeout", "1h")...)
	u := newGRPCUser(t, s.node(1)).withTopic("--queues", "1")
	p := u.producer()
	u.send(p, u.message("held"))
	u.receive(u.simpleConsumer())
	transaction := p.BeginTransaction()
	if _, err := p.SendWithTransaction(t.Context(), u.message("open"), transaction); err != nil {
		t.Fatal(err)
	}
	comes := func(at *grpcUser, body string) {
		t.Helper()
		consumer := at.simpleConsumer()
		m := at.receive(consumer)
		if err := consumer.ChangeInvisibleDuration(m, 0); err != nil {
			t.Fatal(err)
		}
		if m = at.receive(consumer); string(m.GetBody()) != body || consumer.Ack(t.Context(), m) != nil {
			t.Fatalf("%q has come again instead of %q, or was not acknowledged", m.GetBody(), body)
		}
	}
	s.roll(serverBin(t), "2")
	for _, leader := range []string{"n1", "n2", "n3"} {
		if s.leader() != leader[1:] {
			s.tool("cluster", "transfer", "--to", leader)
		}
		for n := 1; n <= 3; n++ {
			at, body := newGRPCUser(t, s.node(n)), fmt.Sprint(leader, " at ", n)
			at.send(at.producer(), at.message(body))
			comes(at, body)
		}
	}
	s.roll(s.bin, "3", "1")
	s.tool("cluster", "upgrade")
	var open struct{ Messages []struct{ ID string } }
	if err := json.Unmarshal([]byte(u.raftmq("group", "in-flight", u.name, "--json")), &open); len(open.Messages) != 1 {
		t.Fatalf("in flight are %v, error %v", open.Messages, err)
	}
	u.raftmq("group", "release", u.name, "--id", open.Messages[0].ID)
	comes(u, "held")
	if err := transaction.Commit(); err != nil {
		t.Fatal(err)
	}
	comes(u, "open")
	s.tool("cluster", "verify")
}
