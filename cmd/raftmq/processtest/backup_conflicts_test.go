package processtest

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"raftmq/fsm/objects/bucket/buckettest"
	"raftmq/scripts/testkit"
)

// resolve waits until the status and the metric of the alert report a conflict, and runs the command that the status
// suggests.
func (b *backedUp) resolve(conflict string) {
	b.t.Helper()
	eventually(b.t, b.status, "the backup fails: .*"+conflict)
	if !regexp.MustCompile(`backup_age_seconds\S* \+Inf`).Match(httpPage(b.t, b.port, "/metrics")) {
		b.t.Errorf("the age of the backup is not +Inf although it reports %q", conflict)
	}
	suggested := regexp.MustCompile(`raftmq (cluster backup .*)`).FindStringSubmatch(b.status())[1]
	b.refused("", strings.Replace(suggested, "--new-generation", "", 1), conflict)
	b.run("", suggested, "continues the backup as generation")
	testkit.Eventually(b.t, "a healthy backup", func() bool {
		s := nodeStatusOf(loopback(b.port))
		return s != nil && s.Backup.AgeMillis == 0 && s.Backup.Error == ""
	})
}

// holds restores a drill, and compares the messages of topic t. The node must be stopped.
func (b backedUp) holds(want string) {
	b.t.Helper()
	if err := b.restore(); err != nil {
		b.t.Fatal(err)
	}
	b.start()
	defer b.lose()
	b.run("end\n", "produce --topic t")
	if got := mustRunRaftmq(b.t, "", b.args("consume --topic t --group g --from first --max 3")...); got != want {
		b.t.Errorf("a restore gives %q, want %q", got, want)
	}
}

// Copy-Harms-Nothing and Healthy-Means-Restorable, with a real node and the commands that its status suggests.
func TestBackupAfterARollbackARehearsalAndALostPlace(t *testing.T) {
	t.Parallel()
	port := freePorts(t, 3)
	b := &backedUp{shell: shell{t, loopback(port)}, store: buckettest.Start(t), port: port, dir: t.TempDir()}
	b.start()
	b.run("", "topic create t --queues 1")
	b.run("first\n", "produce --topic t")
	b.saved()
	b.lose()
	snapshot := copyFolder(t, b.dir, filepath.Join(t.TempDir(), "snapshot"))
	b.start()
	b.run("abandoned\n", "produce --topic t")
	abandoned := b.saved()
	b.lose()

	b.dir = snapshot
	b.start()
	b.run("kept\n", "produce --topic t")
	b.resolve("rolled back")
	b.lose()

	rehearsal := *b
	if err := rehearsal.restore("--replace", "--point", abandoned.Name); err != nil {
		t.Fatal(err)
	}
	rehearsal.start()
	rehearsal.run("", "consume --topic t --group g --from first --max 2", "first abandoned")
	rehearsal.saved()
	rehearsal.lose()
	b.start()
	b.resolve("has replaced this one")
	b.lose()
	b.holds("first\nkept\nend\n")

	b.store.Change(func(objects map[string][]byte) { clear(objects) })
	b.start()
	b.resolve("is empty now")
}

func TestBackupRemembersHowFarItReaches(t *testing.T) {
	t.Parallel()
	s, dir := newShell(t), t.TempDir()
	s.run("", "cluster backup "+dir+" --backup-keep 2160h")
	s.run("", "cluster backup "+dir+" --json", `"keepMillis": 7776000000`)
	s.run("", "cluster backup "+dir+" --backup-keep 0", "deleted 2 points")
}
