package raftnode

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
)

// TestDeposedLeaderFollowsASnapshotAmongItsEntries: the next leader's snapshot ends at the last entry that the former
// one has and that never committed.
func TestDeposedLeaderFollowsASnapshotAmongItsEntries(t *testing.T) {
	for _, kind := range []LogStoreKind{WAL, Bolt} {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			var cut atomic.Int32 // the node that is cut off, counted from 1
			c := startCluster(t, func(i int, cfg *Config) {
				cfg.LogStore, cfg.InFlightEntries, cfg.MaxEntryCommands = kind, 8, 1
				cfg.PeerAddr = func(nodeID string) string {
					if off := cut.Load(); off == int32(i+1) || nodeID == fmt.Sprintf("n%d", off) {
						return "127.0.0.1:1"
					}
					return ""
				}
			})
			old := c.leader(t)
			if err := write(c.nodes[old], "committed"); err != nil {
				t.Fatal(err)
			}
			cut.Store(int32(old + 1))
			before := c.nodes[old].raft.LastIndex()
			done := make(chan outcomeOf, 6)
			for i := range 6 {
				if err := c.nodes[old].Propose(&message{data: fmt.Append(nil, "lost ", i), done: done}); err != nil {
					t.Fatal(err)
				}
			}
			eventually(t, "the entries are in its log", func() bool {
				return c.nodes[old].raft.LastIndex() >= before+6
			})
			next := c.anotherLeader(t, old)
			for c.nodes[next].raft.LastIndex() < c.nodes[old].raft.LastIndex() {
				if err := write(c.nodes[next], "kept"); err != nil {
					t.Fatal(err)
				}
			}
			if err := c.nodes[next].Snapshot(); err != nil {
				t.Fatal(err)
			}
			cut.Store(0)
			if err := write(c.nodes[next], "after"); err != nil && !errors.Is(err, ErrNotLeader) {
				t.Fatal(err)
			}
			eventually(t, "the former leader follows", func() bool {
				return c.nodes[old].raft.AppliedIndex() >= c.nodes[next].raft.LastIndex()
			})
		})
	}
}

// TestRestartAfterAnInstalledSnapshot: a follower that got a snapshot has its Raft log at the next start.
func TestRestartAfterAnInstalledSnapshot(t *testing.T) {
	for _, kind := range []LogStoreKind{WAL, Bolt} {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			c := startCluster(t, func(_ int, cfg *Config) {
				cfg.LogStore = kind
				// As in the product: without it Raft installs a snapshot again whose answer was late.
				cfg.Receive = func(context.Context, string, []byte) error { return nil }
			})
			leader := c.leader(t)
			away := (leader + 1) % 3
			if err := write(c.nodes[leader], "first"); err != nil {
				t.Fatal(err)
			}
			if err := c.nodes[away].Close(); err != nil {
				t.Fatal(err)
			}
			for i := range 20 {
				c.propose(t, fmt.Sprint("while it is away ", i))
			}
			for _, i := range []int{leader, (leader + 2) % 3} {
				if err := c.nodes[i].Snapshot(); err != nil {
					t.Fatal(err)
				}
			}
			c.reopen(t, away)
			for range 2 {
				c.propose(t, "after")
				eventually(t, "it follows", func() bool {
					return c.nodes[away].raft.AppliedIndex() >= c.nodes[c.leader(t)].raft.CommitIndex()
				})
				first, last := c.nodes[away].logs.bounds()
				if snapshot := c.nodes[away].Indexes().Snapshot; snapshot == 0 || first <= snapshot {
					t.Errorf("entries %d to %d, snapshot at %d", first, last, snapshot)
				}
				if err := c.nodes[away].Close(); err != nil {
					t.Fatal(err)
				}
				c.reopen(t, away)
			}
		})
	}
}

// TestBoltLogWithAGap: earlier builds left the old entries before the gap that a snapshot fills.
func TestBoltLogWithAGap(t *testing.T) {
	for _, tt := range []struct {
		name             string
		from, to, hole   uint64 // entries behind the gap, and one that lacks
		damaged          bool
		snapshot, before uint64
	}{
		{"one snapshot", 101, 160, 0, false, 100, 20},
		{"a later snapshot above the gap", 101, 160, 0, false, 130, 20},
		{"an entry behind the snapshot is lost", 101, 104, 103, true, 100, 20},
	} {
		t.Run(tt.name, func(t *testing.T) {
			cfg := damageConfig(t.TempDir(), Bolt)
			b, err := raftboltdb.New(raftboltdb.Options{Path: filepath.Join(cfg.Dir, "log.db")})
			if err != nil {
				t.Fatal(err)
			}
			var logs []*raft.Log
			for i := uint64(1); i <= tt.to; i++ {
				if i <= tt.before || i >= tt.from && i != tt.hole {
					logs = append(logs, entryOf(i))
				}
			}
			if err := errors.Join(b.StoreLogs(withSums(logs)), b.Close()); err != nil {
				t.Fatal(err)
			}
			snaps := raft.NewInmemSnapshotStore()
			sink, err := snaps.Create(raft.SnapshotVersionMax, tt.snapshot, 1, raft.Configuration{}, 1, nil)
			if err != nil {
				t.Fatal(err)
			}
			if err := sink.Close(); err != nil {
				t.Fatal(err)
			}
			cfg.Snapshots = snaps
			s, err := openLogStore(cfg)
			if err == nil {
				defer s.Close()
				for i := tt.from; i <= tt.to && err == nil; i++ {
					err = s.GetLog(i, &raft.Log{})
				}
				if gap := s.GetLog(tt.before+1, &raft.Log{}); !errors.Is(gap, raft.ErrLogNotFound) {
					t.Errorf("in the gap: %v", gap)
				}
			}
			if errors.Is(err, ErrLogDamaged) != tt.damaged || err != nil && !tt.damaged {
				t.Error(err)
			}
		})
	}
}

// Each new leader cuts the follower's last entry, so raft-wal begins a file for a few bytes. Their
// number stays bounded, also in a folder that has too many when it is opened.
func TestCutsLeaveABoundedNumberOfFiles(t *testing.T) {
	const segment = 1 << 20
	s := startScripted(t, func(c *Config, _ []Server) {
		c.WALSegmentBytes, c.SnapshotBytes, c.TrailingBytes = segment, 1000*segment, 2*segment
	})
	files := func() int {
		names, err := filepath.Glob(filepath.Join(s.configs[0].Dir, "wal", "*"+walFileSuffix))
		if err != nil {
			t.Fatal(err)
		}
		return len(names)
	}
	prev, term := snapshotAt{1, 1}, uint64(1)
	changeLeaders := func() {
		for range 30 {
			term++
			s.store("n2", term, prev, prev.index+4, entries(prev.index+1, term, term, term, term, term))
			prev = snapshotAt{prev.index + 4, term}
		}
	}
	changeLeaders()
	if got := files(); got < 30 {
		t.Fatalf("the cuts have made %d files only", got)
	}
	s.configs[0].SnapshotBytes = 2 * segment
	s.restart(func() {})
	s.store("n2", term, prev, prev.index, nil)
	eventually(t, "the files from before the start are removed", func() bool { return files() <= 7 })
	changeLeaders()
	eventually(t, "the new files are removed", func() bool { return files() <= 7 })
	s.restart(func() {})
	s.store("n2", term, prev, prev.index, nil)
}

// cutStore is a log store whose next read meets a file that a cut has closed.
type cutStore struct {
	backingStore
	during func()
}

func (s *cutStore) GetLog(index uint64, l *raft.Log) error {
	if during := s.during; during != nil {
		s.during = nil
		during()
		return &os.PathError{Op: "read", Path: "segment", Err: os.ErrClosed}
	}
	return s.backingStore.GetLog(index, l)
}

// A former leader's goroutine, or the scrub, reads an entry while the next leader replaces it.
func TestReadDuringACutIsNoDamage(t *testing.T) {
	cut := &cutStore{}
	cfg := Config{Dir: t.TempDir(), WALSegmentBytes: 1 << 20}
	cfg.wrapStore = func(b backingStore) backingStore { cut.backingStore = b; return cut }
	cfg.ensureDefaults()
	s, err := openLogStore(cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if err := s.StoreLogs(entries(1, 1, 1, 1)); err != nil {
		t.Fatal(err)
	}
	cut.during = func() {
		if err := errors.Join(s.DeleteRange(2, 3), s.StoreLogs(entries(2, 2, 2))); err != nil {
			t.Error(err)
		}
	}
	var l raft.Log
	if err := s.read(3, &l); err != nil || l.Term != 2 {
		t.Errorf("entry of term %d, %v", l.Term, err)
	}
}

// The node died when its snapshot was complete and its log was not compacted yet.
func TestCompactionThatACrashInterrupted(t *testing.T) {
	s := startScripted(t, nil)
	s.store("n2", 2, snapshotAt{1, 1}, 101, entries(2, slices.Repeat([]uint64{2}, 100)...))
	s.configs[0].SnapshotBytes = 4 << 10
	s.restart(func() {
		sink, err := s.configs[0].Snapshots.Create(raft.SnapshotVersionMax, 101, 2, s.configuration(), 1, s.peers["n2"])
		if err == nil {
			err = sink.Close()
		}
		if err != nil {
			t.Fatal(err)
		}
	})
	s.store("n2", 2, snapshotAt{101, 2}, 102, entries(102, 2))
	eventually(t, "the log is compacted", func() bool { first, _ := s.node().logs.bounds(); return first > 80 })
}
