package app

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"raftmq/commitlog/platform"
)

// keepOwner runs a command that writes into a node's data folder. If root runs it, what it creates goes to the user who
// owns the folder, or the folder that it is created in: the node runs as that user, and could not open root's files.
func keepOwner(dir string, write func() error) error {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	existing := dir
	info, err := os.Stat(existing)
	for errors.Is(err, fs.ErrNotExist) {
		existing = filepath.Dir(existing)
		info, err = os.Stat(existing)
	}
	if err != nil || os.Geteuid() != 0 {
		return write()
	}
	owner := platform.Describe(info)
	if owner.UID == 0 {
		return write()
	}
	failed := write()
	if err := giveAway(dir, owner.UID, owner.GID); err != nil {
		return errors.Join(failed, fmt.Errorf("give %s to the owner of %s: %w", dir, existing, err))
	}
	return failed
}

// keepOwners is keepOwner for a data folder and its --raft-dir, which may be "".
func keepOwners(dir, raftDir string, write func() error) error {
	if raftDir == "" {
		return keepOwner(dir, write)
	}
	return keepOwner(raftDir, func() error { return keepOwner(dir, write) })
}

// nodeFiles are the entries of a node's folders that commands write.
var nodeFiles = []string{"node.json", "restoring", "raft", "store", "owner.json", "lock"}

// giveAway changes the owner of a data folder and of the node's files in it. It follows no link out of the folder.
func giveAway(dir string, uid, gid int) error {
	root, err := os.OpenRoot(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	defer root.Close()
	errs := []error{root.Lchown(".", uid, gid)}
	for _, name := range nodeFiles {
		if info, err := root.Lstat(name); err != nil || info.Mode()&fs.ModeSymlink != 0 {
			continue
		}
		errs = append(errs, fs.WalkDir(root.FS(), name, func(path string, _ fs.DirEntry, err error) error {
			if err != nil {
				return err
			}
			return root.Lchown(path, uid, gid)
		}))
	}
	return errors.Join(errs...)
}
