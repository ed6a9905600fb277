package objects

import (
	"context"
	"errors"
	"io"
	"os"
	"path"
	"path/filepath"
	"sync/atomic"

	"raftmq/commitlog/mappedfile"
	"raftmq/commitlog/pace"
	"raftmq/commitlog/platform"
)

// Folder is a Target in the file system. It is made by the first Put.
type Folder string

// Unfinished ends the name of a file while it is written.
const Unfinished = ".tmp"

// Where implements Target.
func (f Folder) Where(name string) string {
	if name == "" {
		return string(f)
	}
	return filepath.Join(string(f), name)
}

// Each call that hangs in a network file system holds a thread, and a process with too many threads dies.
const mostCalls = 1024

var (
	calls      atomic.Int32
	errHanging = errors.New("the file system has not responded to many earlier calls")
)

// abandonable returns when ctx ends, though call may hang in a network file system.
func abandonable[T any](ctx context.Context, call func() (T, error)) (none T, _ error) {
	if err := ctx.Err(); err != nil {
		return none, err
	}
	if calls.Load() >= mostCalls {
		return none, errHanging
	}
	calls.Add(1)
	var value T
	done := make(chan error, 1)
	go func() {
		var err error
		value, err = call()
		calls.Add(-1)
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
	if _, err := os.Stat(final); err == nil || path.Dir(name) != SegmentDir {
		to += Unfinished
	}
	// The file is cut last: a deposed leader may be writing the same bytes into it.
	file, err := createFile(to)
	if err != nil {
		return err
	}
	written := &writeback{file: file}
	err = fill(written)
	switch err = errors.Join(err, file.Truncate(written.done), file.Sync(), file.Close()); {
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

// writeback writes to a file and flushes it in slices. One sync of the whole file would delay the commits of a node
// that shares the disk.
type writeback struct {
	file          *os.File
	done, started int64
}

func (w *writeback) Write(p []byte) (int, error) {
	n, err := w.file.Write(p)
	w.done += int64(n)
	if upTo := w.done - w.done%pace.Slice; upTo > w.started {
		_ = platform.StartWriteback(w.file, w.started, upTo-w.started) // Sync reports a write that fails.
		w.started = upTo
	}
	return n, err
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
			return nil, UnlessGone(err)
		}
		for _, e := range entries {
			if info, err := e.Info(); err == nil {
				list = append(list, Object{Name: path.Join(dir, e.Name()), Size: info.Size(), Modified: info.ModTime()})
			} else if UnlessGone(err) != nil {
				return nil, err
			}
		}
		return list, nil
	})
}

// Delete implements Target.
func (f Folder) Delete(ctx context.Context, name string) error {
	_, err := abandonable(ctx, func() (any, error) { return nil, UnlessGone(os.Remove(f.Where(name))) })
	return err
}

// UnlessGone returns err, unless it only says that an object does not exist.
func UnlessGone(err error) error {
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return err
}

// Link gives a file a second name, or copies it where the file system has no links.
func (f Folder) Link(name, second string) error {
	if err := f.makeDir(filepath.Dir(f.Where(second))); err != nil {
		return err
	}
	if err := os.Link(f.Where(name), f.Where(second)); err == nil || os.IsExist(err) {
		return mappedfile.OS{}.SyncDir(filepath.Dir(f.Where(second)))
	}
	file, err := os.Open(f.Where(name))
	if err != nil {
		return err
	}
	defer file.Close()
	return f.Write(second, func(w io.Writer) error {
		_, err := io.Copy(w, file)
		return err
	})
}

// MissingDirs returns the folders that a Put would create, the innermost first.
func (f Folder) MissingDirs(ctx context.Context) []string {
	missing, _ := abandonable(ctx, func() (missing []string, _ error) { // After an error, nothing is created.
		for dir := filepath.Clean(string(f)); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
			if _, err := os.Lstat(dir); errors.Is(err, os.ErrNotExist) {
				missing = append(missing, dir)
			}
		}
		return missing, nil
	})
	return missing
}
