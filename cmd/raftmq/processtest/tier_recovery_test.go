package processtest

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"raftmq/scripts/testkit"
)

func TestTieredMessagesAreVerifiedRestoredAndGivenUp(t *testing.T) {
	t.Parallel()
	port, bucket, elsewhere := freePorts(t, 3), t.TempDir(), t.TempDir()
	sh := shell{t, loopback(port)}
	flags := func(dir, bucket string) []string {
		return serverArgs(dir, port, "--bootstrap-expect", "1", "--bucket", bucket, "--tiered-storage",
			"--backup-interval", "100ms", "--mapped-file-size-commit-log", "1MiB", "--max-hash-slot-num", "1000",
			"--max-index-num", "2000", "--file-reserved-time", "1s", "--clean-resource-interval", "100ms")
	}
	start := func(dir string) (kill func()) {
		s := startServer(t, flags(dir, bucket)...)
		s.ready(port)
		return func() {
			_ = s.cmd.Process.Kill()
			<-s.done
		}
	}
	fails := func(want string, args ...string) {
		t.Helper()
		if _, _, err := runRaftmq(t, "", args...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: %v, want %q", args, err, want)
		}
	}
	restore := func(dir, bucket string, more ...string) []string {
		return slices.Concat([]string{"cluster", "restore", elsewhere}, flags(dir, bucket)[1:], more)
	}
	giveUp := []string{"bucket", "verify", "--accept-loss", "--name-servers", loopback(port)}

	kill := start(t.TempDir())
	testkit.Eventually(t, "tiered storage", func() bool {
		_, _, err := runRaftmq(t, "", "topic", "create", "t", "--queues", "1", "--retention", "1d", "--name-servers",
			loopback(port))
		return err == nil
	})
	for i := range 4 { // Each message takes a segment.
		sh.run(fmt.Sprintf("%s message-%d\n", strings.Repeat("x", 600<<10), i), "produce --topic t")
	}
	eventually(t, sh.output("bucket verify"), "in [34] tiered segments")
	sh.run("", "cluster backup "+elsewhere, "tiered messages are not copied")
	sh.run("", "cluster backup "+bucket)
	sh.run("", "topic restore t "+bucket+" --into copy --dry-run", "4 messages would be copied")
	sh.run("", "topic restore t "+bucket+" --into copy --dry-run --from 1h", "4 messages would be copied")
	mustRunRaftmq(t, "", "cluster", "restore", bucket, "--check")
	fails("tiered messages, consumed or not", "topic", "delete", "t", "--on", nodeStatusOf(loopback(port)).BrokerGroup,
		"--name-servers", loopback(port))
	fails("is missing", "cluster", "restore", elsewhere, "--check")
	fails("--accept-loss", restore(t.TempDir(), t.TempDir())...)
	mustRunRaftmq(t, "", restore(t.TempDir(), t.TempDir(), "--accept-loss")...)
	kill()

	drill, successor := t.TempDir(), t.TempDir()
	_, warnings, err := runRaftmq(t, "", restore(drill, bucket)...)
	if err != nil || strings.Contains(warnings, "retention can delete") {
		t.Fatalf("the restore of a topic that is kept for a day: %v\n%s", err, warnings)
	}
	mustRunRaftmq(t, "", restore(successor, bucket, "--replace")...)
	kill = start(drill)
	sh.run("", "consume --topic t --group g --from first --max 4", "message-0", "message-3")
	names, _ := filepath.Glob(filepath.Join(bucket, "tier", "*"))
	for _, name := range names[3:5] { // These are the data of the second segment and the index of the third segment.
		if err := os.Remove(name); err != nil {
			t.Fatal(err)
		}
	}
	fails("the sweep is not resumed", "bucket", "resume-sweep", "--name-servers", loopback(port))
	fails("the backup does not work", append(giveUp, "--lost-objects", "2")...)
	kill()

	start(successor)
	eventually(t, sh.output("cluster status"), "backup: .*, age [0-9]")
	eventually(t, sh.output("cluster status"), "the sweep is paused")
	sh.run("", "bucket resume-sweep --json", `"resumed": true`)
	fails("--lost-objects 2", giveUp...)
	eventually(t, sh.output("cluster status"), "objects of tiered storage cannot be read")
	sh.run("", "bucket verify --accept-loss --lost-objects 2", "topic t has lost 2 messages")
	sh.run("", "bucket verify", "all tiered messages can be read")
	sh.run("", "consume --topic t --group g --from first --max 2", "message-0", "message-3")
}
