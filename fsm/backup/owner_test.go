package backup

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"raftmq/commitlog/platform"
	"raftmq/fsm/objects"
)

func TestRootWritesForTheOwnerOfTheFolder(t *testing.T) {
	const node = 4321
	c, share := newCluster(), t.TempDir()
	if os.Chown(share, node, node) != nil {
		t.Skip("the test needs root")
	}
	c.grow(0, 5000)
	add(t, &Transfer{From: c, To: objects.Folder(GroupPlace(share, "b")), Manual: true}, day)
	must(t, filepath.Walk(share, func(path string, info fs.FileInfo, err error) error {
		if err == nil && platform.Describe(info).UID != node {
			t.Errorf("%s belongs to root", path)
		}
		return err
	}))
}

func TestAProbeLeavesNoFolder(t *testing.T) {
	share := t.TempDir()
	Probe(t.Context(), objects.Folder(filepath.Join(share, "backups", "mq")))
	if left, err := os.ReadDir(share); err != nil || len(left) > 0 {
		t.Errorf("%v are left, %v", left, err)
	}
}
