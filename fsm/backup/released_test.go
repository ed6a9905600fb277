package backup

import (
	"fmt"
	"os"
	"testing"

	"raftmq/fsm/objects"
)

func wantFiles(t *testing.T, in objects.Folder, want map[string]bool) {
	t.Helper()
	for name, kept := range want {
		if _, err := os.Stat(in.Where(name)); (err == nil) != kept {
			t.Errorf("looking for %s gives the error %v", name, err)
		}
	}
}

// Facts-Only
func TestACommandDeletesOnlyTheFilesThatItKnowsToBeCopies(t *testing.T) {
	c, to := newCluster(), objects.Folder(t.TempDir())
	c.grow(0, 5000)
	leaders := write(t, &Transfer{From: c, To: to})
	c.grow(0, 100)
	copyOfTables := fmt.Sprint(snapshotPrefix, leaders.RaftIndex)
	for name, data := range map[string][]byte{
		copyOfTables:          nil,
		snapshotPrefix + "99": nil,
		SegmentName(0):        c.log[:4096],
		"0":                   c.log[:4096],
		LogDir + "/first":     c.log[:4096],
		SegmentName(4096):     c.log[4096:5050],
	} {
		must(t, to.Put(t.Context(), name, data))
	}
	write(t, &Transfer{From: c, To: to, Manual: true})
	wantFiles(t, to, map[string]bool{
		copyOfTables:          false,
		snapshotPrefix + "99": true,
		SegmentName(0):        false,
		"0":                   true,
		LogDir + "/first":     true,
		SegmentName(4096):     true,
	})
}

func TestALinkedSegmentLosesItsOldNameEvenIfItIsDamaged(t *testing.T) {
	c, to := newCluster(), objects.Folder(t.TempDir())
	c.turnOver(0)
	writeReleased(t, c, to)
	must(t, to.Put(t.Context(), SegmentName(0), make([]byte, c.segment)))
	c.turnOver(day)
	write(t, &Transfer{From: c, To: to, Manual: true})
	linked := newPiece(c.id, 0, c.segment, Sum(c.log[:c.segment]))
	wantFiles(t, to, map[string]bool{SegmentName(0): false, linked.Name: true})
}

func TestAReleasedFolderIsNotContinuedIfASegmentCannotBeLinked(t *testing.T) {
	c, to := newCluster(), objects.Folder(t.TempDir())
	c.grow(0, 100)
	writeReleased(t, c, to)
	must(t, to.Delete(t.Context(), SegmentName(0)))
	must(t, os.Mkdir(to.Where(SegmentName(0)), 0o700))
	if _, err := (&Transfer{From: c, To: to, Manual: true}).Run(t.Context()); err == nil {
		t.Error("the command has passed over a segment that cannot be read")
	}
	must(t, os.Remove(to.Where(SegmentName(0))))
	write(t, &Transfer{From: c, To: to, Manual: true})
	restores(t, to, Choice{}, c)
}
