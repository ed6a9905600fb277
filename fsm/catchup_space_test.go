package fsm

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"github.com/hashicorp/raft"

	"raftmq/commitlog/store"
	"raftmq/fsm/metadata"
	"raftmq/fsm/raftlog"
)

// crowdedStore has no room for a second copy of the staged bytes.
type crowdedStore struct{ Store }

func (crowdedStore) HasRoomFor(int64) bool { return false }

// After a crash, a snapshot is listed only if it can be restored. Otherwise the follower still has its former log, and
// fetches the bytes again.
func TestInstallationWithoutRoomAfterACrashAtEveryStep(t *testing.T) {
	t.Parallel()
	const pieceBytes = 120_000
	logs, others := script(t, 9), script(t, 10)
	for name, own := range map[string][]*raft.Log{
		"empty":    nil,
		"behind":   logs[:30],
		"diverged": slices.Concat(logs[:10], others[10:25]),
	} {
		t.Run(name, func(t *testing.T) {
			leader, _, _ := leaderWithSnapshot(t, logs[:40])
			awaitCleaned(t, leader.store)
			twin := openReplica(t, t.TempDir(), nil)
			twin.fsm.ApplyBatch(logs)
			want := closeAndRead(t, twin)

			peers := map[string]*follower{"leader": leader}
			f := openFollower(t, t.TempDir(), peers)
			f.fsm.ApplyBatch(own)
			_, ownEnd := f.store.LogRange()
			crashes := &steps{t: t, from: f.dir, to: t.TempDir()}
			f.catchUp.cfg.Piece = pieceBytes
			f.staging.SetPieceSize(pieceBytes)
			f.fsm.cfg.Store = steppedStore{crowdedStore{f.store}, crashes}
			f.install(t, leader)
			f.close()

			fetchedAgain := 0
			for _, crash := range crashes.images {
				f := openFollower(t, crash.dir, peers)
				list, err := f.snaps.List()
				if err != nil {
					t.Fatalf("%s: %v", crash.at, err)
				}
				if len(list) > 0 {
					f.restore(t, list[0].ID)
				} else {
					if _, end := f.store.LogRange(); end != ownEnd {
						t.Fatalf("%s: the log ends at %d, and it ended at %d before", crash.at, end, ownEnd)
					}
					fetchedAgain++
					f.install(t, leader)
				}
				if staged := f.stagedFiles(t); len(staged) > 0 {
					t.Errorf("%s: %v are still staged", crash.at, staged)
				}
				f.fsm.ApplyBatch(logs[40:])
				if diff := difference(want, closeAndRead(t, f.replica)); diff != "" || f.fatal != nil {
					t.Fatalf("%s: the follower differs: %s; %v", crash.at, diff, f.fatal)
				}
				f.close()
			}
			if mayMove := name != "diverged"; (fetchedAgain > 0) != mayMove {
				t.Errorf("the bytes were fetched again after %d of %d crashes", fetchedAgain, len(crashes.images))
			}
		})
	}
}

// The Raft log continues from the follower's own snapshot, and only two snapshots are kept.
func TestInterruptedInstallationsDoNotDisplaceTheOwnSnapshot(t *testing.T) {
	logs := script(t, 9)
	leader, meta, snapshot := leaderWithSnapshot(t, logs[:40])
	f := openFollower(t, t.TempDir(), map[string]*follower{"leader": leader})
	f.fsm.ApplyBatch(logs[:30])
	own := logs[29].Index
	f.snapshot(t, own)
	for range 3 {
		id := f.receiveAndTake(t, meta, snapshot)
		f.stopWhileInstallingWithoutRoom(t, id)

		f = openFollower(t, f.dir, map[string]*follower{"leader": leader})
		usable, _ := f.newest(t)
		if usable.Index != own {
			t.Fatalf("the newest usable snapshot is at entry %d, want %d", usable.Index, own)
		}
		f.restore(t, usable.ID)
	}
}

// A node that starts with a leader's snapshot has already dropped its Raft log, so it depends on the staged bytes.
func TestAnInstallationAtTheStartKeepsTheStagedBytes(t *testing.T) {
	logs := script(t, 9)
	leader, meta, snapshot := leaderWithSnapshot(t, logs[:40])
	f := openFollower(t, t.TempDir(), map[string]*follower{"leader": leader})
	f.fsm.ApplyBatch(logs[:30])
	id := f.receiveAndTake(t, meta, snapshot)
	f.close()
	openFollower(t, f.dir, nil).stopWhileInstallingWithoutRoom(t, id)

	f = openFollower(t, f.dir, nil)
	f.restore(t, id)
	if got, want := f.store.Position().LogEnd, leader.store.Position().LogEnd; got != want {
		t.Errorf("the log ends at %d, and the leader's log at %d", got, want)
	}
}

func (f *follower) stopWhileInstallingWithoutRoom(t *testing.T, snapshotID string) {
	t.Helper()
	_, stored, err := f.snaps.Open(snapshotID)
	if err != nil {
		t.Fatal(err)
	}
	f.fsm.cfg.Store = crowdedStore{f.store}
	f.catchUp.cancel()
	if err := f.fsm.Restore(stored); !errors.Is(err, ErrCatchUpClosed) {
		t.Fatalf("the installation was not interrupted: %v", err)
	}
	f.close()
}

// watchedStore notes what a restore asks for, and whether the tables were marked as behind the log meanwhile.
type watchedStore struct {
	Store
	tables    *metadata.Tables
	room      int64
	behindLog bool
}

func (s *watchedStore) HasRoomFor(bytes int64) bool {
	s.room = bytes
	return true
}

func (s *watchedStore) Restore(p store.Position) error {
	s.behindLog = s.tables.BehindLog.Load()
	return s.Store.Restore(p)
}

func TestAnInstallationNeedsRoomForTwiceTheMissingBytes(t *testing.T) {
	logs := script(t, 9)
	leader, _, _ := leaderWithSnapshot(t, logs[:12])
	f := openFollower(t, t.TempDir(), map[string]*follower{"leader": leader})
	f.fsm.ApplyBatch(logs[:8])
	missing := leader.store.Position().LogEnd - f.store.Position().LogEnd
	watched := &watchedStore{Store: f.store, tables: f.tables}
	f.fsm.cfg.Store = watched
	f.install(t, leader)
	if watched.room != 2*missing || missing == 0 {
		t.Errorf("%d bytes were missing, and the follower has asked for room for %d", missing, watched.room)
	}
	if watched.behindLog {
		t.Error("the tables counted as behind the log, although the snapshot trims nothing")
	}
}

func TestAnOwnSnapshotLeavesTheSnapshotThatWaitsForItsInstallation(t *testing.T) {
	logs := script(t, 9)
	leader, meta, snapshot := leaderWithSnapshot(t, logs[:12])
	f := openFollower(t, t.TempDir(), map[string]*follower{"leader": leader})
	f.fsm.ApplyBatch(logs[:8])
	id := f.receiveAndTake(t, meta, snapshot)
	f.snapshot(t, logs[7].Index)
	f.restore(t, id)
	if got, want := f.store.Position().LogEnd, leader.store.Position().LogEnd; got != want {
		t.Errorf("the log ends at %d, and the leader's log at %d", got, want)
	}
}

func TestADamagedSnapshotHidesNoInterruptedInstallation(t *testing.T) {
	leader, meta, snapshot := leaderWithSnapshot(t, script(t, 9)[:12])
	f := openFollower(t, t.TempDir(), map[string]*follower{"leader": leader})
	interrupted := f.receiveAndTake(t, meta, snapshot)
	damaged := raft.SnapshotMeta{Index: meta.Index + 1, Term: meta.Term}
	if err := raftlog.WriteSnapshot(f.snaps.inner, damaged, []byte("damaged")); err != nil {
		t.Fatal(err)
	}
	next, _, err := readHead(bytes.NewReader(snapshot))
	if err := errors.Join(err, f.snaps.removeUninstalled(next)); err != nil {
		t.Fatal(err)
	}
	if left, err := f.snaps.inner.List(); err != nil || len(left) != 1 || left[0].ID == interrupted {
		t.Errorf("the snapshots %v are left, %v", left, err)
	}
}
