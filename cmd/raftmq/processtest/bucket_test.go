package processtest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"raftmq/fsm/backup"
	"raftmq/fsm/objects/bucket/buckettest"
	"raftmq/scripts/testkit"
)

const testPlace = "s3://" + buckettest.Name + "/mq"

func listedPoints(t *testing.T, placeAndFlags ...string) []backup.Point {
	t.Helper()
	var list struct{ Points []backup.Point }
	out := mustRunRaftmq(t, "", append([]string{"cluster", "restore", "--list", "--json"}, placeAndFlags...)...)
	if err := json.Unmarshal([]byte(out), &list); err != nil {
		t.Fatal(err)
	}
	return list.Points
}

// backedUp is a node with a continuous backup, which is lost and restored.
type backedUp struct {
	shell
	store  *buckettest.Store
	port   int
	dir    string
	server *server
}

func (b *backedUp) flags() []string {
	return serverArgs(b.dir, b.port, append(b.store.Flags(), "--bootstrap-expect", "1", "--bucket", testPlace,
		"--backup-interval", "100ms", "--mapped-file-size-commit-log", "1MiB", "--max-hash-slot-num", "1000",
		"--max-index-num", "2000")...)
}

func (b *backedUp) start() {
	b.server = startServer(b.t, b.flags()...)
	b.server.ready(b.port)
}

func (b *backedUp) lose() {
	_ = b.server.cmd.Process.Kill()
	<-b.server.done
}

func (b *backedUp) restore(flags ...string) error {
	b.dir = filepath.Join(b.t.TempDir(), "data")
	_, _, err := runRaftmq(b.t, "", slices.Concat([]string{"cluster", "restore", testPlace}, b.flags()[1:], flags)...)
	return err
}

// saved waits until the backup has all that the node has now, and returns its point.
func (b *backedUp) saved() (point backup.Point) {
	b.t.Helper()
	now := nodeStatusOf(loopback(b.port))
	testkit.Eventually(b.t, "a point of the present state", func() bool {
		s := nodeStatusOf(loopback(b.port))
		if s == nil || s.Backup.AgeMillis < 0 {
			return false
		}
		points := listedPoints(b.t, append(b.store.Flags(), testPlace)...)
		point = points[len(points)-1]
		return point.BrokerGroupID == now.BrokerGroupID && point.RaftIndex >= now.AppliedIndex
	})
	return point
}

func (b *backedUp) status() string { return b.output("cluster status")() }

func TestContinuousBackup(t *testing.T) {
	t.Parallel()
	port := freePorts(t, 3)
	b := &backedUp{shell: shell{t, loopback(port)}, store: buckettest.Start(t), port: port, dir: t.TempDir()}

	// Bucket-Never-Stalls: a start, sends and a stop.
	var hanging atomic.Int32
	b.store.Fail(func(*http.Request) buckettest.Fault {
		hanging.Add(1)
		return buckettest.Hang
	})
	b.start()
	b.run("", "topic create t --queues 1")
	b.run("a\n"+strings.Repeat(strings.Repeat("x", 1<<18)+"\n", 5), "produce --topic t")
	testkit.Eventually(t, "a request that hangs", func() bool { return hanging.Load() > 0 })
	eventually(t, b.status, "backup: "+testPlace+", age unknown")
	if _ = b.server.cmd.Process.Signal(syscall.SIGTERM); b.server.exit() != 0 {
		t.Fatal(tail(b.server.stderr.String()))
	}
	b.store.Fail(func(*http.Request) buckettest.Fault { return "403 AccessDenied" })
	b.start()
	eventually(t, b.status, "the backup fails: .*s3:ListBucket")
	b.store.Fail(nil)

	b.run("", "consume --topic t --group g --from first --max 6")
	b.run("b\n", "produce --topic t")
	before := b.saved()
	b.run("c\n", "produce --topic t")
	b.run("", "topic delete t --yes")
	last := b.saved()
	eventually(t, b.status, "backup: "+testPlace+", age 0s")
	b.lose()

	// The newest point is damaged, and the operator wants the time before the deletion anyway.
	b.store.Change(func(objects map[string][]byte) { objects["mq/points/"+last.Name][9] ^= 1 })
	if err := b.restore("--point", last.Name); !strings.Contains(fmt.Sprint(err), testPlace+"/points/"+last.Name) ||
		!strings.Contains(err.Error(), "the newest whole point is") {
		t.Errorf("a damaged point: %v", err)
	}
	replace := []string{"--at", before.Time.Format(backup.TimeLayout), "--replace", "--token", "once"}
	if err := b.restore(replace...); err != nil {
		t.Fatal(err)
	}
	b.start()
	b.run("d\n", "produce --topic t")
	if out := mustRunRaftmq(t, "", b.args("consume --topic t --group g --max 2")...); out != "b\nd\n" {
		t.Errorf("the group gets %.100q", out)
	}
	second := b.saved()
	b.store.Change(func(objects map[string][]byte) {
		for name, data := range objects {
			if strings.Contains(name, second.BrokerGroupID) && len(data) >= 1<<20 {
				t.Errorf("%s is uploaded again", name)
			}
		}
	})
	b.lose()

	// The same restore must not end its own cluster. Another one goes above it, and a drill stays out of the bucket.
	if err := b.restore(replace...); !strings.Contains(fmt.Sprint(err), `the token "once" was used`) {
		t.Errorf("the same token: %v", err)
	}
	out := mustRunRaftmq(t, "", append(b.store.Flags(), "cluster", "restore", testPlace, "--point", before.Name,
		"--replace", "--data-dir", t.TempDir(), "--mapped-file-size-commit-log", "1MiB", "--max-index-num", "2000")...)
	if !strings.Contains(out, "the new cluster "+before.BrokerGroupID+"-3-") {
		t.Errorf("another restore of the first generation: %s", out)
	}
	if err := b.restore(); err != nil {
		t.Fatal(err)
	}
	b.start()
	eventually(t, b.status, "the backup fails: .*holds a backup of cluster")
	b.run("", "consume --topic t --group other --from first --max 8", " b d")
}

func TestBucketCheck(t *testing.T) {
	t.Parallel()
	s := buckettest.Start(t)
	printsJSON(t, strings.Join(s.Flags(), " "), "bucket check --bucket "+testPlace, `"ok": true`,
		"bucket check "+t.TempDir(), `"ok": true`)
	folder := t.TempDir()
	for place, warns := range map[string]bool{folder: false, folder + "/unmounted/mq": true} {
		out := mustRunRaftmq(t, "", "bucket", "check", place)
		if strings.Contains(out, "warning: the folder "+place+" does not exist") != warns {
			t.Errorf("the check of %s has printed %s", place, out)
		}
	}
	s.Change(func(objects map[string][]byte) {
		if len(objects) > 0 {
			t.Error("the check has left an object")
		}
	})
	s.Fail(func(r *http.Request) buckettest.Fault {
		return map[string]buckettest.Fault{"DELETE": "403 AccessDenied", "GET": buckettest.Flip}[r.Method]
	})
	out, _, err := runRaftmq(t, "", append([]string{"bucket", "check", testPlace}, s.Flags()...)...)
	if err == nil || !strings.Contains(out, "s3:DeleteObject") || !strings.Contains(out, "not those that were") {
		t.Errorf("%s%v", out, err)
	}
	for flags, want := range map[string]string{
		"bucket check":                                      "name a place",
		"bucket check " + testPlace:                         "needs --bucket-endpoint and --bucket-keys",
		"bucket check --bucket gs://b":                      "allowed: s3://NAME/PREFIX",
		"cluster restore none --bucket " + testPlace:        "is required with --bucket",
		"cluster restore none --data-dir d --bucket d/save": "lost with it",
	} {
		if _, _, err := runRaftmq(t, "", strings.Fields(flags)...); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v", flags, err)
		}
	}
	_, _, err = runRaftmq(t, "", "bucket", "check", "--bucket", testPlace, "--bucket-keys=k", "--bucket-endpoint=e")
	if text := fmt.Sprint(err); strings.Count(text, "https://HOST") != 1 || strings.Contains(text, "\n") {
		t.Errorf("one wrong setting: %s", text)
	}
}
