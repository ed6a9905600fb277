package processtest

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"raftmq/fsm/backup/bucket/buckettest"
)

// Facts-Only: a node starts while only the segments of its data folder have been copied.
func TestAHalfCopiedDataFolderKeepsItsMessages(t *testing.T) {
	t.Parallel()
	port := freePorts(t, 3)
	b := &backedUp{shell: shell{t, loopback(port)}, store: buckettest.Start(t), port: port, dir: t.TempDir()}
	b.start()
	b.run("", "topic create t --queues 1")
	b.run("the only copy\n", "produce --topic t")
	b.lose()
	for _, part := range []string{"raft", "store/journal"} {
		if err := os.Rename(filepath.Join(b.dir, part), filepath.Join(t.TempDir(), "later")); err != nil {
			t.Fatal(err)
		}
	}

	s := startServer(t, append(b.flags(), "--rejoin-wait", "1s")...)
	if s.exit() == 0 || !strings.Contains(s.stderr.String(), "Nothing was changed") {
		t.Errorf("the node does not refuse the folder:\n%s", s.stderr.String())
	}
	segment, err := os.ReadFile(filepath.Join(b.dir, "store/commitlog", strings.Repeat("0", 20)))
	if err != nil || !bytes.Contains(segment, []byte("the only copy")) {
		t.Errorf("the segment has lost its message: %v", err)
	}
}
