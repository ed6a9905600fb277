package clustertool

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/cli/clitest"
	"raftmq/commitlog/store"
	"raftmq/commitlog/store/storetest"
	"raftmq/fsm/command"
	"raftmq/fsm/datadir"
	"raftmq/fsm/objects"
	"raftmq/fsm/objects/bucket/buckettest"
	"raftmq/fsm/raftnode"

	"github.com/spf13/cobra"
)

// TestBackupIntoAFaultyBucket: backup and restore succeed though the first request for each object fails in some way.
// A second run copies only the piece that was cut.
func TestBackupIntoAFaultyBucket(t *testing.T) {
	t.Parallel()
	a, s := startSource(t, "n1", storetest.Filled(t, t.TempDir(), 120, 30000), false), buckettest.Start(t)
	target, err := s.Config.Open("s3://" + buckettest.Name + "/mq")
	if err != nil {
		t.Fatal(err)
	}
	faults := []buckettest.Fault{buckettest.Busy, buckettest.LoseAnswer, buckettest.Cut, buckettest.Flip}
	seen := map[string]bool{}
	s.Fail(func(r *http.Request) buckettest.Fault {
		if request := r.Method + r.URL.String(); !seen[request] {
			seen[request] = true
			return faults[len(seen)%len(faults)]
		}
		return buckettest.None
	})
	if _, err := transfer(t.Context(), a, target, func() {}); err != nil {
		t.Fatal(err)
	}
	cut := "mq/" + openBackup(t, target).Segments[1].Name
	s.Change(func(objects map[string][]byte) { objects[cut] = objects[cut][:1000] })
	if run, err := transfer(t.Context(), a, target, func() {}); err != nil || run.Fetched != 1<<20 {
		t.Fatalf("%v, %d bytes fetched", err, run.Fetched)
	}
	b := openBackup(t, target)
	_, err = datadir.Dir(t.TempDir()).Restore(t.Context(), datadir.Restoration{
		Backup:  b,
		NodeID:  "n1",
		Members: []raftnode.Server{{ID: "n1", RaftAddr: "127.0.0.1:1", Voter: true}},
		Store:   storetest.Complete(store.Config{SegmentSize: 1 << 20}),
		Check:   func(command.Settings) error { return nil },
	})
	if _, end := a.store.LogRange(); err != nil || b.LogEnd != end {
		t.Errorf("%+v, %v", b.Manifest, err)
	}
}

// TestBackupSaysWhatItForgets: expired messages stay in the folder by default. A run that deletes some says so.
func TestBackupSaysWhatItForgets(t *testing.T) {
	a, dir := startSource(t, "n1", storetest.Filled(t, t.TempDir(), 50, 30000), false), t.TempDir()
	for range 2 {
		if out, err := backUp(t, dir, "", a); err != nil || strings.Contains(out, "deleted") {
			t.Fatalf("%s%v", out, err)
		}
		a.trimmed.Store(1 << 20)
	}
	out, _, err := clitest.Run(t, cli.AsRoot(&cobra.Command{Use: "raftmq"}, Commands()...), "",
		"cluster", "backup", dir, "--name-servers", a.addr, "--backup-keep", "0s")
	if err != nil || !strings.Contains(out, "deleted 2 points beyond") ||
		!strings.Contains(out, "and 1.0 MiB of messages that the cluster no longer has") {
		t.Errorf("%s%v", out, err)
	}
	whole(t, dir, a, 1<<20)
}

func TestTheServersVariableNeverShortensABackup(t *testing.T) {
	a, dir := startSource(t, "n1", storetest.Filled(t, t.TempDir(), 1, 100), false), t.TempDir()
	for _, variable := range []string{"2160h", "0s"} {
		t.Setenv("RAFTMQ_BACKUP_KEEP", variable)
		if out, err := backUp(t, dir, "", a); err != nil || strings.Contains(out, "deleted") {
			t.Fatalf("%s%v", out, err)
		}
		if keep := openBackup(t, objects.Folder(dir)).Keep(); keep != 2160*time.Hour {
			t.Errorf("with %s the backup reaches back %v", variable, keep)
		}
	}
}
