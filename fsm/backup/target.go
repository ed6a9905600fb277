package backup

import (
	"context"
	"errors"
	"io"
	"os"
	"path"
	"path/filepath"
	"time"

	"raftmq/commitlog/mappedfile"
	"raftmq/commitlog/pace"
	"raftmq/commitlog/platform"
)

// Target is where backups are kept. Names have slashes on every system. Calls may overlap, also from several machines,
// and each returns when its context ends (Bucket-Never-Stalls).
type Target interface {
	// Put stores an object durably, whole or not at all. The caller uses data again only after a success.
	Put(ctx context.Context, name string, data []byte) error
	// Get reads length bytes from an offset on, or fewer if the object ends. It returns os.ErrNotExist if there is no
	// such object.
	Get(ctx context.Context, name string, offset, length int64) ([]byte, error)
	// List returns all objects and folders directly in dir, which is "" for the top.
	List(ctx context.Context, dir string) ([]Object, error)
	// Delete succeeds also if there is no such object.
	Delete(ctx context.Context, name string) error
	// Where names an object for people, or with "" the target.
	Where(name string) string
}

// Object is an entry of a list.
type Object struct {
	Name     string // with its folder
	Size     int64
	Modified time.Time
	Archived bool // It is in a storage class from which it cannot be read at once.
}

// ErrArchived is wrapped by the error of a Get for an archived object.
var ErrArchived = errors.New("the store has archived the object")

// Folder is a Target in the file system. It is made by the first Put.
type Folder string

// unfinished ends the name of a file while it is written.
const unfinished = ".tmp"

// Where implements Target.
func (f Folder) Where(name string) string {
	if name == "" {
		return string(f)
	}
	return filepath.Join(string(f), name)
}

// abandonable returns when ctx ends, though call may hang in a network file system.
func abandonable[T any](ctx context.Context, call func() (T, error)) (none T, _ error) {
	if err := ctx.Err(); err != nil {
		return none, err
	}
	var value T
	done := make(chan error, 1)
	go func() {
		var err error
		value, err = call()
		done <- err
	}()
	select {
	case err := <-done:
		return value, err
	case <-ctx.Done():
		return none, ctx.Err()
	}
}

// Put implements Target.
func (f Folder) Put(ctx context.Context, name string, data []byte) error {
	_, err := abandonable(ctx, func() (any, error) {
		return nil, f.Write(name, func(w io.Writer) error {
			_, err := io.Copy(w, ThrottledReader(ctx, data))
			return err
		})
	})
	return err
}

// Write is Put for a file of any size, which fill writes. A new segment grows under its own name, since the import
// opens its folder as a store, which must hold nothing else.
func (f Folder) Write(name string, fill func(io.Writer) error) error {
	final, to := f.Where(name), f.Where(name)
	if err := f.makeDir(filepath.Dir(final)); err != nil {
		return err
	}
	if _, err := os.Stat(final); err == nil || path.Dir(name) != LogDir {
		to += unfinished
	}
	// The file is cut last: a deposed leader may be writing the same bytes into it.
	file, err := createFile(to)
	if err != nil {
		return err
	}
	var started int64
	written := &Counter{Progress: func(done, _ int64) {
		// One sync of the whole file would delay the commits of a node that shares the disk.
		if upTo := done - done%pace.Slice; upTo > started {
			_ = platform.StartWriteback(file, started, upTo-started) // Sync reports a write that fails.
			started = upTo
		}
	}}
	err = fill(io.MultiWriter(file, written))
	switch err = errors.Join(err, file.Truncate(written.Done), file.Sync(), file.Close()); {
	case to != final && err != nil:
		err = errors.Join(err, os.Remove(to))
	case to != final:
		err = os.Rename(to, final)
	}
	if err != nil {
		return err
	}
	return mappedfile.OS{}.SyncDir(filepath.Dir(final))
}

// makeDir makes a folder durably.
func (f Folder) makeDir(dir string) error {
	if _, err := os.Stat(dir); err == nil {
		return nil
	}
	parent := filepath.Dir(dir)
	if parent != dir {
		if err := f.makeDir(parent); err != nil {
			return err
		}
	}
	if err := createDir(dir); err != nil {
		return err
	}
	return mappedfile.OS{}.SyncDir(parent)
}

// Get implements Target.
func (f Folder) Get(ctx context.Context, name string, offset, length int64) ([]byte, error) {
	return abandonable(ctx, func() ([]byte, error) {
		file, err := os.Open(f.Where(name))
		if err != nil {
			return nil, err
		}
		defer file.Close()
		info, err := file.Stat()
		if err != nil {
			return nil, err
		}
		data := make([]byte, max(0, min(length, info.Size()-offset)))
		_, err = file.ReadAt(data, offset)
		return data, err
	})
}

// List implements Target.
func (f Folder) List(ctx context.Context, dir string) ([]Object, error) {
	return abandonable(ctx, func() (list []Object, _ error) {
		entries, err := os.ReadDir(f.Where(dir))
		if err != nil {
			return nil, unlessGone(err)
		}
		for _, e := range entries {
			if info, err := e.Info(); err == nil {
				list = append(list, Object{Name: path.Join(dir, e.Name()), Size: info.Size(), Modified: info.ModTime()})
			} else if unlessGone(err) != nil {
				return nil, err
			}
		}
		return list, nil
	})
}

// Delete implements Target.
func (f Folder) Delete(ctx context.Context, name string) error {
	_, err := abandonable(ctx, func() (any, error) { return nil, unlessGone(os.Remove(f.Where(name))) })
	return err
}

func unlessGone(err error) error {
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return err
}
