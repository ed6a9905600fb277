package backup

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"raftmq/commitlog/platform"
)

func TestRootWritesForTheOwnerOfTheFolder(t *testing.T) {
	const node = 4321
	c, share := newCluster(), t.TempDir()
	if os.Chown(share, node, node) != nil {
		t.Skip("the test needs root")
	}
	c.grow(0, 5000)
	add(t, &Transfer{From: c, To: Folder(GroupPlace(share, "b")), Manual: true}, day)
	must(t, filepath.Walk(share, func(path string, info fs.FileInfo, err error) error {
		if err == nil && platform.Describe(info).UID != node {
			t.Errorf("%s belongs to root", path)
		}
		return err
	}))
}

func TestAProbeLeavesNoFolder(t *testing.T) {
	share := t.TempDir()
	Probe(t.Context(), Folder(filepath.Join(share, "backups", "mq")))
	if left, err := os.ReadDir(share); err != nil || len(left) > 0 {
		t.Errorf("%v are left, %v", left, err)
	}
}

func TestRootWritesForTheGroupOfTheFolder(t *testing.T) {
	const group = 4321
	for _, mode := range []fs.FileMode{0o775 | fs.ModeSetgid, 0o770, 0o777 | fs.ModeSticky} {
		c, share := newCluster(), t.TempDir()
		if os.Chown(share, 0, group) != nil {
			t.Skip("the test needs root")
		}
		must(t, os.Chmod(share, mode))
		c.grow(0, 5000)
		add(t, &Transfer{From: c, To: Folder(GroupPlace(share, "b")), Manual: true}, day)
		must(t, filepath.Walk(filepath.Join(share, groupDir), func(path string, info fs.FileInfo, err error) error {
			must(t, err)
			shared := platform.Describe(info).GID == group && info.Mode()&0o060 == 0o060
			if shared != (mode&fs.ModeSticky == 0) || info.Mode()&0o002 != 0 {
				t.Errorf("in a folder with mode %v, %s has mode %v", mode, path, info.Mode())
			}
			return nil
		}))
	}
}
