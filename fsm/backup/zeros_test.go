package backup

import (
	"os"
	"testing"

	"raftmq/fsm/command"
	"raftmq/fsm/objects"
)

func TestTheRestOfAClosedSegmentTakesNoSpace(t *testing.T) {
	sizes := map[command.Level]int64{command.LevelSegmentClose - 1: 4096, command.LevelSegmentClose: 0}
	for level, want := range sizes {
		c, to := newCluster(), objects.Folder(t.TempDir())
		c.level, c.log = level, make([]byte, c.segment)
		c.grow(0, 100)
		m, _ := add(t, &Transfer{From: c, To: to}, day)
		info, err := os.Stat(to.Where("log/c1_00000000000000000000_00000000000000004096_98f94189"))
		if err != nil || info.Size() != want {
			t.Fatalf("level %d: %+v, %v", level, info, err)
		}
		restores(t, to, Choice{}, c)

		must(t, os.Truncate(to.Where(m.Segments[1].Name), 0))
		if _, _, err := read(t.Context(), to, Choice{}); err == nil {
			t.Error("a piece that was cut is read as zeros")
		}
		again := &Transfer{From: c, To: to, Manual: true}
		add(t, again, day)
		if again.Fetched != 100 {
			t.Errorf("%d bytes are copied again, want only the piece that was cut", again.Fetched)
		}
	}
}
