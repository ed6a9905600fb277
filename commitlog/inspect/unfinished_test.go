package inspect

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

// Files that a crash has left without their size are no damage, and the node opens such a folder. The same files are
// damage if they had content.
func TestUnfinishedFiles(t *testing.T) {
	whole := filepath.Join(t.TempDir(), "store")
	if err := writeStore(t, whole, 120).Close(); err != nil {
		t.Fatal(err)
	}
	s := open(t, whole)
	journal, err := s.journalFiles(nil)
	if err != nil {
		t.Fatal(err)
	}
	index, err := os.ReadDir(filepath.Join(whole, indexDir))
	if err != nil {
		t.Fatal(err)
	}
	_, sum := verify(t, whole)
	behind := func(path string, from int64) string {
		return filepath.Join(filepath.Dir(path), fmt.Sprintf("%020d", from))
	}
	segment, lastJournal := s.Segments[len(s.Segments)-1], journal[len(journal)-1]
	queue := s.Queues[len(s.Queues)-1].Files
	queueFile := queue[len(queue)-1]
	next := behind(segment.Path, segment.From+raftSegment)
	for name, tc := range map[string]struct {
		sizes   map[string]int64
		damaged bool
	}{
		"next segment":    {sizes: map[string]int64{next: 0}},
		"two segments":    {sizes: map[string]int64{next: 0, behind(next, segment.From+2*raftSegment): 0}},
		"short segment":   {sizes: map[string]int64{next: 4096}},
		"next queue file": {sizes: map[string]int64{behind(queueFile.Path, queueFile.From+queueFile.Size): 0}},
		"next journal file": {
			sizes: map[string]int64{behind(s.rel(lastJournal.path), lastJournal.from+lastJournal.size): 0},
		},
		"next index file":   {sizes: map[string]int64{"index/20991231235959999": 0}},
		"used segment":      {map[string]int64{behind(next, (sum.LogEnd-1)/raftSegment*raftSegment): 0}, true},
		"used queue file":   {map[string]int64{queueFile.Path: 0}, true},
		"used journal file": {map[string]int64{s.rel(journal[0].path): 0}, true},
		"used index file":   {map[string]int64{filepath.Join(indexDir, index[len(index)-1].Name()): 0}, true},
	} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "store")
			copyDir(t, whole, dir)
			for file, size := range tc.sizes {
				if err := os.WriteFile(filepath.Join(dir, file), make([]byte, size), 0o644); err != nil {
					t.Fatal(err)
				}
			}
			found, got := verify(t, dir)
			if tc.damaged {
				if got.Damaged == 0 {
					t.Errorf("no damage: %v", found)
				}
				return
			}
			expect(t, found)
			if got.Notices != sum.Notices+int64(len(tc.sizes)) {
				t.Errorf("notices: %v", found)
			}
			if _, end := writeStore(t, dir, 0).LogRange(); end != sum.LogEnd {
				t.Errorf("the node opens a log of %d bytes, want %d", end, sum.LogEnd)
			}
		})
	}
}
