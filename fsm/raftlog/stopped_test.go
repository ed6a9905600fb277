package raftlog

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/raft-wal/metadb"
)

// stoppedLog returns the folder of a closed log that has the entries 3 to 5.
func stoppedLog(t *testing.T, kind Kind) string {
	t.Helper()
	dir := t.TempDir()
	s, err := openLog(damageConfig(dir, kind))
	if err != nil {
		t.Fatal(err)
	}
	storeEntries(t, s, 1, 5)
	if err := errors.Join(s.DeleteRange(1, 2), s.Close()); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestHasEntryKnowsBothEndsOfALog(t *testing.T) {
	t.Parallel()
	for _, kind := range []Kind{WAL, Bolt} {
		dir := stoppedLog(t, kind)
		for index, want := range map[uint64]bool{2: false, 3: true, 5: true, 6: false} {
			if got, err := HasEntry(dir, index); got != want || err != nil {
				t.Errorf("%s has entry %d: %t, %v", kind, index, got, err)
			}
		}
	}
}

func TestHasEntryReportsAMissingFileAndDoesNotCreateIt(t *testing.T) {
	t.Parallel()
	for _, pattern := range []string{metadb.FileName, "0*.wal"} {
		dir := stoppedLog(t, WAL)
		files, _ := filepath.Glob(filepath.Join(dir, "wal", pattern))
		if len(files) != 1 {
			t.Fatalf("%s matches %v", pattern, files)
		}
		if err := os.Remove(files[0]); err != nil {
			t.Fatal(err)
		}
		has, err := HasEntry(dir, 4)
		if has || !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), files[0]) {
			t.Errorf("without %s: %t, %v", pattern, has, err)
		}
		if _, err := os.Stat(files[0]); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("%s is back: %v", pattern, err)
		}
	}
}
