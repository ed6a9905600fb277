package backup

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/fsm/objects"
)

func TestMissingMountAfterARecovery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, share := newCluster(), newMemory()
		c.level = command.LevelBackupClaims
		_, stop := lead(t, c, share, 0)
		pass(c, 25, true)
		stop()

		recovered, mount := c.snapshot(), share.hide("")
		recovered.id = "c1-2-ab"
		b, _ := lead(t, recovered, share, 0)
		pass(recovered, 20, true)
		alarmed(t, b, "is empty now")
		mount()
		pass(recovered, 10, false)
		healthy(t, b)
		restores(t, share, Choice{}, recovered)
	})
}

// The folder below the mount point has an old backup of the same cluster.
func TestAStaleCopyIsNotTakenForTheBackup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, dir := newCluster(), filepath.Join(t.TempDir(), "share")
		c.level = command.LevelBackupClaims
		b, stop := lead(t, c, objects.Folder(dir), 0)
		must(t, os.CopyFS(dir+".stale", os.DirFS(dir)))
		pass(c, 85, true)
		must(t, os.Rename(dir, dir+".away"))
		must(t, os.Rename(dir+".stale", dir))
		pass(c, 20, true)
		alarmed(t, b, "lacks the latest restore points")
		stop()
		b, _ = lead(t, c, objects.Folder(dir), 0)
		alarmed(t, b, "lacks the latest restore points")

		beginGeneration(t, c, objects.Folder(dir))
		pass(c, 7, false)
		healthy(t, b)
		restores(t, objects.Folder(dir), Choice{}, c)
	})
}

// The old copy has higher Raft indexes than the generation that began with a restore or a rollback.
func TestAStaleCopyOfAFormerGeneration(t *testing.T) {
	for _, id := range []string{"c1-2-ab", "c1"} {
		synctest.Test(t, func(t *testing.T) {
			c, share := newCluster(), newMemory()
			c.level = command.LevelBackupClaims
			_, stop := lead(t, c, share, 0)
			pass(c, 25, true)
			back := c.snapshot()
			back.id = id
			pass(c, 200, true)
			stop()
			beginGeneration(t, back, share)
			_, stop = leadKeeping(t, back, share, 0, day)
			pass(back, 25, true)
			stop()

			share.hide("c1-2-")
			b, _ := lead(t, back, share, 0)
			alarmed(t, b, "othing is written or deleted")
			beginGeneration(t, back, share)
			pass(back, 7, false)
			healthy(t, b)
			restores(t, share, Choice{}, back)
		})
	}
}

func TestANewGenerationInAnEmptiedPlaceSucceedsTheClaimedGeneration(t *testing.T) {
	c, to := withBackupIn(""), newMemory()
	third := continueAbove("c1-2-x", c.id, c.id)
	claim := metadata.BackupClaim{BrokerGroupID: c.id, Place: to.Where(""), Generation: third}
	c.claim = []command.Change{claim.Put()}
	wantGeneration(t, write(t, &Transfer{From: c, To: to, Manual: true, NewGeneration: true}), 4, false)
}

// The original has taken the target back from generation 2, whose restore points have been pruned since. A cluster of
// generation 2 is then either the replaced rehearsal, or the result of a recovery.
func TestOnlyARecoveredClusterContinuesAboveTheOriginal(t *testing.T) {
	const second = "c1-2-ab"
	for claimant, want := range map[string]uint64{second: 2, "c1": 4} {
		original, rehearsal, to := newCluster(), withBackupIn(""), newMemory()
		rehearsal.id = second
		write(t, &Transfer{From: rehearsal, To: to})
		beginGeneration(t, original, to)
		to.hide(second)
		rehearsal.claim = []command.Change{metadata.BackupClaim{BrokerGroupID: claimant, Place: to.Where("")}.Put()}
		wantGeneration(t, write(t, &Transfer{From: rehearsal, To: to}), want, false)
	}
}

func TestTheRemainsOfAnInterruptedCommandDoNotMakeATargetForeign(t *testing.T) {
	for name, accepted := range map[string]bool{
		newPiece("c1", 0, 1, Sum(nil)).Name: true, probePrefix + "X": true, "notes.txt": false,
	} {
		to := newMemory()
		must(t, to.Put(t.Context(), name, nil))
		if _, err := (&Transfer{From: newCluster(), To: to}).Run(t.Context()); (err == nil) != accepted {
			t.Errorf("beside %s: %v", name, err)
		}
	}
}
