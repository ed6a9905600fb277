package node

import (
	"fmt"
	"os"
	"path/filepath"

	"raftmq/commitlog/store"
)

// openFolder locks the data folder and reads whose it is. The lock comes first: whatever else is
// opened there may wait for the process that has it, or harm what that process does. A new folder
// has no store to lock before it has an identity. Close the lock: that does nothing once the store has it.
func (n *node) openFolder() (err error) {
	dir := storeFolder(n.cfg)
	if _, err := os.Stat(dir); err == nil {
		if n.lock, err = store.LockFolder(dir); err != nil {
			return fmt.Errorf("--data-dir %s: %w", n.cfg.DataDir, err)
		}
	}
	if n.id, err = openIdentity(n.cfg); err == nil && n.lock == nil {
		n.lock, err = store.LockFolder(dir)
	}
	if err == nil && n.id.Differs != "" {
		return differsError(n.id.Differs)
	}
	return err
}

func storeFolder(cfg *Config) string { return filepath.Join(cfg.DataDir, "store") }
