package main

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
)

// sharedFolder has the folder docs in the packages and in the image. It is not below /usr/share/doc, because minimal
// installations of Linux leave out those files.
const sharedFolder = "usr/share/raftmq"

// walkManual visits the folders and files of the manual in the order of their names, which begin with "docs".
func (r *release) walkManual(visit func(name, source string, isFolder bool) error) error {
	return fs.WalkDir(os.DirFS(r.root), "docs", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return visit(name, filepath.Join(r.root, name), entry.IsDir())
	})
}

// addManual adds the folder docs to a folder of a tar file.
func (r *release) addManual(t *tree, folder string) {
	err := r.walkManual(func(name, source string, isFolder bool) error {
		if isFolder {
			t.folder(path.Join(folder, name), 0o755, 0)
		} else {
			t.file(path.Join(folder, name), source, 0o644)
		}
		return nil
	})
	t.err = errors.Join(t.err, err)
}
