package storm

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"raftmq/jepsen/faultfs"
)

const (
	mib = 1 << 20
	// tmpfsBytes is the size of a node's tmpfs. The server fits the files of its Raft log to it.
	tmpfsBytes = 128 * mib
)

// disk is what lies under a node's data folder: a folder or a tmpfs, with or without faultfs on top.
type disk struct {
	data    string        // the node's data folder
	base    string        // the folder or tmpfs; data itself unless faultfs lies between them
	tmpfs   bool          // base is mounted
	faulty  *faultfs.Disk // nil without faultfs
	release func() error  // ends the last delay of syncs
}

func mountTmpfs(dir string) error {
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, fmt.Sprintf("size=%d", tmpfsBytes)); err != nil {
		return fmt.Errorf("storm: mount tmpfs on %s: %w", dir, err)
	}
	return nil
}

// canMount reports whether this process may mount a tmpfs below dir.
func canMount(dir string) bool {
	probe, err := os.MkdirTemp(dir, "probe-")
	if err != nil {
		return false
	}
	defer os.Remove(probe)
	return mountTmpfs(probe) == nil && unix.Unmount(probe, 0) == nil
}

// openDisk returns a disk that must be closed, even after an error.
func openDisk(data string, tmpfs, faulty bool) (*disk, error) {
	d := &disk{data: data, base: data, release: nothing}
	if faulty {
		d.base = filepath.Join(filepath.Dir(data), "disk")
	}
	err := errors.Join(os.MkdirAll(d.data, 0o755), os.MkdirAll(d.base, 0o755))
	if err == nil && tmpfs {
		err = mountTmpfs(d.base)
		d.tmpfs = err == nil
	}
	if err == nil && faulty {
		d.faulty, err = faultfs.Mount(d.data, d.base)
	}
	return d, err
}

// files is where this process may read the node's files.
func (d *disk) files() string {
	if d.faulty != nil {
		return d.faulty.Backing()
	}
	return d.data
}

// delaySyncs makes each sync take that much longer, until heal is called.
func (d *disk) delaySyncs(delay time.Duration) (heal func() error) {
	over, faulty := make(chan struct{}), d.faulty
	faulty.SetHook(func(op faultfs.Op, _ string) syscall.Errno {
		if op == faultfs.Sync {
			select {
			case <-time.After(delay):
			case <-over:
			}
		}
		return 0
	})
	d.release = sync.OnceValue(func() error {
		faulty.SetHook(nil)
		close(over)
		return nil
	})
	return d.release
}

// fill leaves no free space, until heal is called. Under faultfs, writes into allocated files fail too, as they do
// on a file system that copies on write.
func (d *disk) fill() (heal func() error, err error) {
	if d.faulty != nil {
		d.faulty.SetHook(func(op faultfs.Op, _ string) syscall.Errno {
			if op == faultfs.Write || op == faultfs.Allocate {
				return syscall.ENOSPC
			}
			return 0
		})
		return func() error { d.faulty.SetHook(nil); return nil }, nil
	}
	if !d.tmpfs {
		return nil, fmt.Errorf("storm: %s is not on a file system of its own", d.data)
	}
	// The file has no name, so that the node does not see it, and closing it frees its space.
	fd, err := unix.Open(d.base, unix.O_TMPFILE|unix.O_WRONLY|unix.O_CLOEXEC, 0o600)
	if err != nil {
		return nil, fmt.Errorf("storm: fill %s: %w", d.base, err)
	}
	ballast := os.NewFile(uintptr(fd), "ballast")
	for size, step := int64(0), int64(4*mib); step >= 4096; {
		switch err := unix.Fallocate(fd, 0, size, step); {
		case err == nil:
			size += step
		case errors.Is(err, unix.ENOSPC):
			step /= 4
		case !errors.Is(err, unix.EINTR):
			return nil, errors.Join(fmt.Errorf("storm: fill %s: %w", d.base, err), ballast.Close())
		}
	}
	return ballast.Close, nil
}

// empty removes all files. The node does not run.
func (d *disk) empty() (err error) {
	faulty := d.faulty != nil
	if faulty {
		err, d.faulty = d.faulty.Close(), nil
	}
	entries, rerr := os.ReadDir(d.base)
	for _, e := range entries {
		err = errors.Join(err, os.RemoveAll(filepath.Join(d.base, e.Name())))
	}
	if err = errors.Join(err, rerr); err == nil && faulty {
		d.faulty, err = faultfs.Mount(d.data, d.base)
	}
	return err
}

// raftBytes is the size of Raft's files, and the most that it may be: a few files of the Raft log, and the entries
// that one round can bring.
func (d *disk) raftBytes() (size, bound int64) {
	_ = filepath.WalkDir(filepath.Join(d.files(), "raft"), func(_ string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() {
			return nil // the node removes files meanwhile
		}
		if info, err := e.Info(); err == nil {
			size += info.Size()
		}
		return nil
	})
	segment := int64(64 * mib)
	if d.tmpfs {
		segment = tmpfsBytes / 16
	}
	return size, 6*segment + 8*mib
}

// close unmounts the disk. With keep set, the node's files are in its data folder afterwards. The node does not run.
func (d *disk) close(keep bool) (err error) {
	copied := d.data + ".kept"
	keep = keep && (d.tmpfs || d.faulty != nil)
	if keep {
		err = os.CopyFS(copied, os.DirFS(d.files()))
	}
	if d.faulty != nil {
		err = errors.Join(err, d.faulty.Close())
	}
	if d.tmpfs {
		err = errors.Join(err, unix.Unmount(d.base, unix.MNT_DETACH))
	}
	if keep && err == nil {
		err = errors.Join(os.RemoveAll(d.base), os.RemoveAll(d.data), os.Rename(copied, d.data))
	}
	return err
}
