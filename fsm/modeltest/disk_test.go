package modeltest

import (
	"os"
	"path/filepath"
	"strings"

	"raftmq/commitlog/faultfile"
	"raftmq/commitlog/mappedfile"
)

// disk has a node's large files in memory. The store creates and removes the folders of consume queues on the real
// file system, so disk drops the files of a folder that was removed there.
type disk struct{ *faultfile.FS }

// ReadDir implements mappedfile.FS. A mark in the real folder shows whether that folder is new.
func (d disk) ReadDir(dir string) ([]mappedfile.Entry, error) {
	entries, err := d.FS.ReadDir(dir)
	if !strings.Contains(dir, "consumequeue") {
		return entries, err
	}
	isNew := os.Mkdir(filepath.Join(dir, "mark"), 0o755) == nil
	if err != nil || !isNew {
		return entries, err
	}
	for _, file := range entries {
		if err := d.Remove(filepath.Join(dir, file.Name)); err != nil {
			return nil, err
		}
	}
	return nil, nil
}
