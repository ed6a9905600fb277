package objects

import (
	"errors"
	"os"
	"testing"

	"raftmq/commitlog/platform"
)

func TestWhatRootWritesGoesToTheOwnerOfTheFolder(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can give files away")
	}
	const node = 12345
	for name, c := range map[string]struct {
		folder, points int
		want           map[string]int
	}{
		"the node's folder": {node, 0, map[string]int{"file": node, TierDir: node, TierDir + "/file": node}},
		"a mount point":     {0, node, map[string]int{"file": node, TierDir: 0}},
		"root's folder":     {0, 0, map[string]int{"file": 0, TierDir: 0, TierDir + "/file": 0}},
	} {
		f := Folder(t.TempDir())
		must(t, os.Mkdir(f.Where(PointDir), 0o755))
		err := errors.Join(os.Chown(f.Where(""), c.folder, -1), os.Chown(f.Where(PointDir), c.points, -1))
		if err != nil {
			t.Skip(err)
		}
		must(t, f.Put(t.Context(), "file", nil))
		must(t, f.Put(t.Context(), TierDir+"/file", nil))
		for object, want := range c.want {
			info, err := os.Stat(f.Where(object))
			must(t, err)
			if got := platform.Describe(info).UID; got != want {
				t.Errorf("in %s, %s belongs to user %d, want %d", name, object, got, want)
			}
		}
	}
}
