package backup

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"raftmq/fsm/command"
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
