package raftlog

import (
	"os"
	"path/filepath"
	"testing"

	"raftmq/scripts/testkit"

	"github.com/hashicorp/raft"
)

// The log asks for space when the disk is full, for a new segment and for a batch beyond the end of one.
func TestLogUsesTheReserve(t *testing.T) {
	for name, entryBytes := range map[string]int{"segment": 1 << 10, "batch": 3 << 20} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			testkit.SmallDisk(t, dir, 16)
			reserve := filepath.Join(dir, "reserve")
			s, err := openLog(Config{Dir: dir, SegmentBytes: 1 << 20, NoSpace: func() { _ = os.Remove(reserve) }})
			if err != nil {
				t.Fatal(err)
			}
			defer s.Close()
			if err := os.WriteFile(reserve, make([]byte, 14<<20+512<<10), 0o600); err != nil {
				t.Fatal(err)
			}
			for i := range uint64(3 << 20 / entryBytes) {
				if err := s.StoreLog(&raft.Log{Index: i + 1, Term: 1, Data: make([]byte, entryBytes)}); err != nil {
					t.Fatalf("entry %d: %v", i+1, err)
				}
				if err := s.backing.GetLog(i+1, new(raft.Log)); err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}
