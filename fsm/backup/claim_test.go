package backup

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"raftmq/fsm/command"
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
		b, stop := lead(t, c, Folder(dir), 0)
		must(t, os.CopyFS(dir+".stale", os.DirFS(dir)))
		pass(c, 85, true)
		must(t, os.Rename(dir, dir+".away"))
		must(t, os.Rename(dir+".stale", dir))
		pass(c, 20, true)
		alarmed(t, b, "lacks the latest restore points")
		stop()
		b, _ = lead(t, c, Folder(dir), 0)
		alarmed(t, b, "lacks the latest restore points")

		beginGeneration(t, c, Folder(dir))
		pass(c, 7, false)
		healthy(t, b)
		restores(t, Folder(dir), Choice{}, c)
	})
}
