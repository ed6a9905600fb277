package processtest

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"raftmq/fsm/backup"
	"raftmq/fsm/objects"
)

// TestBackupAndRestoreOneNode: a backup of a node while it runs, what is done with damaged and
// unfinished ones, and a restore over one that did not end.
func TestBackupAndRestoreOneNode(t *testing.T) {
	t.Parallel()
	base := t.TempDir()
	dir, port := filepath.Join(base, "data"), freePorts(t, 3)
	sizes := []string{"--mapped-file-size-commit-log", "1MiB", "--max-hash-slot-num", "1000", "--max-index-num", "2000"}
	s := startServer(t, serverArgs(dir, port, append(sizes, "--bootstrap-expect", "1")...)...)
	s.ready(port)
	at := fmt.Sprintf("--name-servers=127.0.0.1:%d", port)
	lines := func(from, to int) string {
		var b strings.Builder
		for i := from; i < to; i++ {
			fmt.Fprintf(&b, "%05d-%s\n", i, strings.Repeat("x", 900))
		}
		return b.String()
	}
	mustRunRaftmq(t, "", "topic", "create", "t", "--queues", "2", at)
	mustRunRaftmq(t, lines(0, 3000), "produce", "--topic", "t", at)
	mustRunRaftmq(t, "", "consume", "--topic", "t", "--group", "g", "--max", "500", at)
	mustRunRaftmq(t, "", "config", "set", "file-reserved-time", "11d", at)

	bk := filepath.Join(base, "backup")
	first := mustRunRaftmq(t, "", "cluster", "backup", bk, at)
	if !strings.Contains(first, "3.1 MiB copied and 0 B kept") && !strings.Contains(first, "MiB copied and 0 B kept") {
		t.Errorf("first backup: %s", first)
	}
	m, err := backup.Open(t.Context(), objects.Folder(bk), backup.Choice{})
	if err != nil || len(m.Segments) < 3 {
		t.Fatalf("%+v, %v", m, err)
	}
	mustRunRaftmq(t, lines(3000, 3100), "produce", "--topic", "t", at)
	second := mustRunRaftmq(t, "", "cluster", "backup", bk, at)
	if !strings.Contains(second, " KiB copied and ") {
		t.Errorf("a second backup does not copy only what is new: %s", second)
	}
	check := func(want string) {
		t.Helper()
		out, _, err := runRaftmq(t, "", "cluster", "restore", bk, "--check")
		if want == "" && (err != nil || !strings.Contains(out, "is whole")) ||
			want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("--check: %s%v, want %q", out, err, want)
		}
	}
	check("")
	// A damaged file is found, and repaired by the next run.
	name := filepath.Join(bk, m.Segments[1].Name)
	b, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	b[1000] ^= 1
	if err := os.WriteFile(name, b, 0o644); err != nil {
		t.Fatal(err)
	}
	check(m.Segments[1].Name + " has")
	if out := mustRunRaftmq(t, "", "cluster", "backup", bk, at); !strings.Contains(out,
		"differs from the cluster's data and is copied again") {
		t.Errorf("backup over a damaged file: %s", out)
	}
	check("")
	// An interrupted backup is reported as incomplete, and the next run continues it.
	for _, name := range []string{"backup.json", "points"} {
		if err := os.RemoveAll(filepath.Join(bk, name)); err != nil {
			t.Fatal(err)
		}
	}
	check("it was not finished")
	if err := os.Truncate(name, 5000); err != nil {
		t.Fatal(err)
	}
	mustRunRaftmq(t, "", "cluster", "backup", bk, at)
	check("")
	// Folders of other programs are not changed.
	for name, says := range map[string]string{"data": "holds no backup"} {
		if _, _, err := runRaftmq(t, "", "cluster", "backup", filepath.Join(base, name), at); err == nil ||
			!strings.Contains(err.Error(), says) {
			t.Errorf("backup into %s: %v", name, err)
		}
	}
	restoreTo := func(dir string, more ...string) (string, error) {
		out, _, err := runRaftmq(t, "",
			append(append([]string{"cluster", "restore", bk, "--data-dir", dir, "--node-id", "n1", "--raft-advertise",
				fmt.Sprintf("127.0.0.1:%d", port+1)}, sizes...), more...)...)
		return out, err
	}
	for _, tt := range []struct {
		args []string
		says string
	}{
		{[]string{"--members", "n2=127.0.0.1:1", "--token", "x"}, "must name this node"},
		{[]string{"--members", "n1=127.0.0.1:1"}, "--token"},
		{[]string{"--members", "n1", "--token", "x"}, "allowed: id=host:port"},
		{[]string{"--members", "n1=127.0.0.1:1,n2=127.0.0.1:1", "--token", "x"}, "twice"},
		{[]string{"--cluster-name", "other", "--broker-name", "b"}, "in this cluster\n--broker-name is b here"},
		{[]string{"--cluster-name", "other"}, "--cluster-name is other here and DefaultCluster in this cluster"},
	} {
		if _, err := restoreTo(filepath.Join(base, "refused"), tt.args...); err == nil ||
			!strings.Contains(err.Error(), tt.says) {
			t.Errorf("%v: %v", tt.args, err)
		}
	}
	if _, err := restoreTo(dir); err == nil || !strings.Contains(err.Error(), "is a node's folder") {
		t.Errorf("restore over a node: %v", err)
	}
	if err := s.cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	<-s.done

	// A restore that ended just before its last step, and one that had only begun: no node starts
	// with either, and another restore does it all.
	again := filepath.Join(base, "again")
	if out, err := restoreTo(again); err != nil || !strings.Contains(out, "as node n1 of the new cluster") {
		t.Fatalf("%s%v", out, err)
	}
	for _, cut := range []string{"node.json", "raft"} {
		if err := os.WriteFile(filepath.Join(again, "restoring"), nil, 0o644); err != nil {
			t.Fatal(err)
		}
		for _, name := range []string{"node.json", cut} {
			if err := os.RemoveAll(filepath.Join(again, name)); err != nil {
				t.Fatal(err)
			}
		}
		broken := startServer(t, serverArgs(again, port, sizes...)...)
		if status := broken.exit(); status != 1 ||
			!strings.Contains(broken.stderr.String(), "run raftmq cluster restore again") {
			t.Fatalf("status %d: %s", status, broken.stderr.String())
		}
		if out, err := restoreTo(again); err != nil {
			t.Fatalf("%s%v", out, err)
		}
	}
	r := startServer(t, serverArgs(again, port, sizes...)...)
	r.ready(port)
	if out := mustRunRaftmq(t, "", "consume", "--topic", "t", "--group", "g", "--max", "2600", at); strings.Count(out,
		"\n") != 2600 {
		t.Errorf("the group gets %d messages of the 2600 that it had not had", strings.Count(out, "\n"))
	}
	mustRunRaftmq(t, "one more\n", "produce", "--topic", "t", at)
	if out := mustRunRaftmq(t, "", "consume", "--topic", "t", "--group", "g", "--max", "1", at); out != "one more\n" {
		t.Errorf("after the restored ones comes %q", out)
	}
	mustRunRaftmq(t, "", "cluster", "verify", at)
	if out := mustRunRaftmq(t, "", "config", "get", "file-reserved-time", at); !strings.Contains(out, "11d") {
		t.Errorf("a setting of the cluster was not restored: %s", out)
	}
	// It is another cluster now, and its backup does not go into the folder of the old one's.
	if _, _, err := runRaftmq(t, "", "cluster", "backup", bk, at); err == nil ||
		!strings.Contains(err.Error(), "name another folder") {
		t.Errorf("backup of the new cluster over the old one's: %v", err)
	}
}
