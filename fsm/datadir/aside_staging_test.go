package datadir

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestSetAsideFreesTheSpaceOfFetchedBytes(t *testing.T) {
	data, _ := twoFolders(t)
	d := Dir(data)
	for _, folder := range []string{d.Staging(), d.join(raftPart, snapshotsPart)} {
		must(t, os.MkdirAll(folder, 0o755))
		must(t, os.WriteFile(filepath.Join(folder, "file"), []byte("bytes"), 0o644))
	}
	to, err := d.SetAside(false, "test", time.Now())
	must(t, err)
	if exists(d.Staging()) || exists(Dir(to).Staging()) {
		t.Error("the fetched bytes are kept")
	}
	if !exists(Dir(to).join(raftPart, snapshotsPart, "file")) {
		t.Error("the node's own data is not kept")
	}
}
