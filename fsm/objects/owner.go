package objects

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"raftmq/commitlog/platform"
)

// What root writes into a Folder goes to the owner of the folder around it, before it gets its final name. The leader
// therefore never meets a file of "sudo raftmq cluster backup" that it cannot read. Only new files change their owner,
// and no link is followed out of a folder.

// createFile opens a file for writing, and creates it if necessary.
func createFile(path string) (*os.File, error) {
	dir, err := os.OpenRoot(filepath.Dir(path))
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	file, err := dir.OpenFile(filepath.Base(path), os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o644)
	if err == nil {
		inheritOwner(file, dir)
	} else if errors.Is(err, fs.ErrExist) {
		file, err = dir.OpenFile(filepath.Base(path), os.O_CREATE|os.O_WRONLY, 0o644)
	}
	return file, withPath(err, path)
}

// createDir creates a folder in an existing folder, unless another writer has just done so.
func createDir(path string) error {
	parent, err := os.OpenRoot(filepath.Dir(path))
	if err != nil {
		return err
	}
	defer parent.Close()
	if err := parent.Mkdir(filepath.Base(path), 0o755); errors.Is(err, fs.ErrExist) {
		return nil
	} else if err != nil {
		return withPath(err, path)
	}
	dir, err := parent.Open(filepath.Base(path))
	if err != nil {
		return withPath(err, path)
	}
	if _, err := dir.ReadDir(1); err == io.EOF { // Nobody has put another file or folder in its place.
		inheritOwner(dir, parent)
	}
	return dir.Close()
}

// inheritOwner takes the owner of the restore points if the folder itself belongs to root, as a mount point may.
func inheritOwner(created *os.File, in *os.Root) {
	info, err := in.Stat(".")
	if err == nil && platform.Describe(info).UID == 0 && !isDir(created) {
		info, err = in.Lstat(PointDir)
	}
	if err == nil {
		platform.InheritOwner(created, info)
	}
}

func isDir(f *os.File) bool {
	info, err := f.Stat()
	return err != nil || info.IsDir()
}

// withPath puts the whole path into an error of an os.Root, which names only the last element.
func withPath(err error, path string) error {
	if failed := (*fs.PathError)(nil); errors.As(err, &failed) {
		failed.Path = path
	}
	return err
}
