package fsm

import (
	"os"
	"path/filepath"
	"testing"

	"raftmq/scripts/testkit"
)

// Raft drops its log as soon as a leader's snapshot is stored. The bytes that the follower had applied by itself must
// be durable by then, whether it has fetched more or not.
func TestOwnBytesAreDurableBeforeASnapshotIsStored(t *testing.T) {
	logs := script(t, 9)
	leader, meta, snapshot := leaderWithSnapshot(t, logs[:40])
	defer leader.close()
	for _, have := range []int{11, 30, 40} {
		f := openFollower(t, t.TempDir(), map[string]*follower{"leader": leader})
		f.fsm.ApplyBatch(logs[:have])
		f.receive(t, "leader", snapshot)
		if _, err := f.take(t, meta, snapshot); err != nil {
			t.Fatal(err)
		}
		if s := f.store.Stats(); s.FlushedTo != s.MaxOffset {
			t.Errorf("with %d entries the log ends at %d and is flushed up to %d", have, s.MaxOffset, s.FlushedTo)
		}
		f.close()
	}
}

// Entries that wait for Apply can produce all the staged bytes before the snapshot is restored. Nothing is installed
// then, and the staged bytes and the Raft log both go, so the log is the only copy.
func TestBytesThatOvertakeTheStagedOnesAreDurableAfterRestore(t *testing.T) {
	logs := script(t, 9)
	leader, meta, snapshot := leaderWithSnapshot(t, logs[:40])
	defer leader.close()
	for _, applied := range []int{35, 40} {
		f := openFollower(t, t.TempDir(), map[string]*follower{"leader": leader})
		f.fsm.ApplyBatch(logs[:30])
		id := f.receiveAndTake(t, meta, snapshot)
		f.fsm.ApplyBatch(logs[30:applied])
		f.restore(t, id)
		if got, want := f.store.Stats().FlushedTo, leader.store.Position().LogEnd; got != want {
			t.Errorf("with %d entries the log is flushed up to %d, and the snapshot ends at %d", applied, got, want)
		}
		f.close()
	}
}

// Earlier releases did not flush these bytes, so a loss of power could leave a gap between the log and the staged
// bytes. Such a snapshot is ignored, and the node fetches what it lacks.
func TestSnapshotWithAGapBeforeItsStagedBytes(t *testing.T) {
	logs := script(t, 9)
	leader, meta, snapshot := leaderWithSnapshot(t, logs[:40])
	defer leader.close()
	dir, peers := t.TempDir(), map[string]*follower{"leader": leader}
	f := openFollower(t, dir, peers)
	f.fsm.ApplyBatch(logs[:30])
	f.receive(t, "leader", snapshot)
	if _, err := f.take(t, meta, snapshot); err != nil {
		t.Fatal(err)
	}
	f.close()
	if err := os.RemoveAll(filepath.Join(dir, "store")); err != nil {
		t.Fatal(err)
	}

	f = openFollower(t, dir, peers)
	defer f.close()
	f.fsm.ApplyBatch(logs[:25]) // what the loss of power has left
	if list, err := f.snaps.List(); err != nil || len(list) != 0 {
		t.Fatalf("%d snapshots are listed that cannot be restored; %v", len(list), err)
	}
	f.install(t, leader)
	if got, want := f.store.Position().LogEnd, leader.store.Position().LogEnd; got != want {
		t.Errorf("the log ends at %d, the leader's at %d", got, want)
	}
}

// The bytes were fetched, but the next leader sends entries instead of the snapshot.
func TestFetchedBytesGoWhenEntriesOvertakeThem(t *testing.T) {
	logs := script(t, 9)
	leader := openFollower(t, t.TempDir(), nil)
	defer leader.close()
	leader.fsm.ApplyBatch(logs[:40])
	leader.snapshot(t, logs[39].Index)
	_, snapshot := leader.newest(t)
	for _, restart := range []bool{false, true} {
		dir, peers := t.TempDir(), map[string]*follower{"leader": leader}
		f := openFollower(t, dir, peers)
		f.receive(t, "leader", snapshot)
		if restart {
			f.close()
			f = openFollower(t, dir, peers)
		}
		f.fsm.ApplyBatch(logs[:40])
		if len(f.stagedFiles(t)) == 0 {
			t.Error("the bytes are gone although the snapshot may still be installed")
		}
		f.fsm.ApplyBatch(logs[40:41])
		testkit.Eventually(t, "bytes and status are gone", func() bool {
			return f.catchUp.Status().State == "" && len(f.stagedFiles(t)) == 0
		})
		f.close()
	}
}
