package processtest

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"raftmq/fsm/objects/bucket/buckettest"
)

// Facts-Only: a node starts while the copy of its data folder lacks the journal and the Raft log.
func TestAHalfCopiedDataFolderKeepsItsMessages(t *testing.T) {
	t.Parallel()
	for _, missing := range []string{"raft", "raft/wal", "raft/wal/*.wal"} {
		t.Run(missing, func(t *testing.T) {
			t.Parallel()
			startHalfCopied(t, missing)
		})
	}
}

func startHalfCopied(t *testing.T, missing string) {
	port := freePorts(t, 3)
	b := &backedUp{shell: shell{t, loopback(port)}, store: buckettest.Start(t), port: port, dir: t.TempDir()}
	b.start()
	b.run("", "topic create t --queues 1")
	b.run("in the snapshot\n", "produce --topic t")
	b.run("", "cluster snapshot")
	b.run("the only copy\n", "produce --topic t")
	b.lose()
	parts, _ := filepath.Glob(filepath.Join(b.dir, missing))
	for _, part := range append(parts, filepath.Join(b.dir, "store/journal")) {
		if err := os.RemoveAll(part); err != nil {
			t.Fatal(err)
		}
	}

	for range 2 { // The first start must leave nothing that the second start takes for a Raft log.
		s := startServer(t, append(b.flags(), "--rejoin-wait", "1s")...)
		if s.exit() == 0 || !strings.Contains(s.stderr.String(), "Nothing was changed") {
			t.Errorf("the node does not refuse the folder:\n%s", s.stderr.String())
		}
	}
	segment, err := os.ReadFile(filepath.Join(b.dir, "store/commitlog", strings.Repeat("0", 20)))
	if err != nil || !bytes.Contains(segment, []byte("the only copy")) {
		t.Errorf("the segment has lost its message: %v", err)
	}
}
