//go:build !raftmq_portable

package platform

import (
	"errors"
	"fmt"
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// Portable says that this build uses plain file operations only.
const Portable = false

// zfsMagic is ZFS_SUPER_MAGIC, f_type of statfs.
const zfsMagic = 0x2fc12fc1

// call repeats a system call that a signal has interrupted. Its EOPNOTSUPP and ENOSYS are errors.ErrUnsupported.
func call(name string, f Descriptor, do func(fd int) error) error {
	for {
		err := do(int(f.Fd()))
		if err == nil {
			return nil
		}
		if !errors.Is(err, unix.EINTR) {
			return &os.PathError{Op: name, Path: f.Name(), Err: err}
		}
	}
}

func fallocate(f Descriptor, mode uint32, off, n int64) error {
	return call("fallocate", f, func(fd int) error { return unix.Fallocate(fd, mode, off, n) })
}

// Allocate takes blocks for [off, off+n), and leaves the file's size.
func Allocate(f Descriptor, off, n int64) error {
	err := fallocate(f, unix.FALLOC_FL_KEEP_SIZE, off, n)
	var st unix.Statfs_t
	if err == nil && unix.Fstatfs(int(f.Fd()), &st) == nil && st.Type == zfsMagic {
		return fmt.Errorf("%w: ZFS does not reserve blocks in advance", errors.ErrUnsupported)
	}
	return err
}

// Extend gives a file at least that size, and takes the blocks.
func Extend(f Descriptor, size int64) error { return fallocate(f, 0, 0, size) }

// PunchHole makes [off, off+n) read as zeros, and gives its blocks back.
func PunchHole(f Descriptor, off, n int64) error {
	return fallocate(f, unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, off, n)
}

// ZeroRange makes [off, off+n) read as zeros without writing them. The file keeps its blocks.
func ZeroRange(f Descriptor, off, n int64) error {
	return fallocate(f, unix.FALLOC_FL_ZERO_RANGE, off, n)
}

// NextData returns the first offset from off on that is in no hole, or io.EOF. It moves the file's position.
func NextData(f Descriptor, off int64) (int64, error) {
	at, err := unix.Seek(int(f.Fd()), off, unix.SEEK_DATA)
	if errors.Is(err, unix.ENXIO) {
		return 0, io.EOF
	}
	return at, err
}

// DataSync makes a file's content durable, and of its attributes only what that needs.
func DataSync(f Descriptor) error { return call("fdatasync", f, unix.Fdatasync) }

// FinishMsync makes durable what msync has written. On Linux msync does that by itself.
func FinishMsync(*os.File) error { return nil }

// OpenDirect opens f once more, for direct writes of whole blocks. It returns nil on file systems other than ext4 and
// XFS: those two keep the page cache coherent with such writes.
func OpenDirect(f Descriptor, blockBytes int64) *os.File {
	var st unix.Statfs_t
	if unix.Fstatfs(int(f.Fd()), &st) != nil || int64(st.Bsize) > blockBytes ||
		st.Type != unix.EXT4_SUPER_MAGIC && st.Type != unix.XFS_SUPER_MAGIC {
		return nil
	}
	direct, err := os.OpenFile(f.Name(), os.O_WRONLY|unix.O_DIRECT, 0)
	if err != nil {
		return nil // not with these mount options, or out of descriptors
	}
	return direct
}

// StartWriteback has the kernel begin to write [off, off+n). It does not wait, because that would take the error of a
// failed write away from the next sync.
func StartWriteback(f Descriptor, off, n int64) error {
	return unix.SyncFileRange(int(f.Fd()), off, n, unix.SYNC_FILE_RANGE_WRITE)
}

// DropCache removes the clean pages of [off, off+n) from the page cache, where that is possible. n = 0 means all.
func DropCache(f Descriptor, off, n int64) error {
	err := call("fadvise", f, func(fd int) error { return unix.Fadvise(fd, off, n, unix.FADV_DONTNEED) })
	if errors.Is(err, errors.ErrUnsupported) {
		return nil
	}
	return err
}

// Advise gives advice for mapped bytes that begin at a page.
func Advise(b []byte, a Advice) error {
	err := unix.Madvise(b, [...]int{
		Random:        unix.MADV_RANDOM,
		Forget:        unix.MADV_DONTNEED,
		PopulateRead:  unix.MADV_POPULATE_READ,
		PopulateWrite: unix.MADV_POPULATE_WRITE,
	}[a])
	if a == PopulateRead && errors.Is(err, unix.EINVAL) { // before Linux 5.14
		return unix.Madvise(b, unix.MADV_WILLNEED)
	}
	return err
}

// OpenForSyncfs opens a folder for Syncfs, or returns nil where each file must be synced on its own. Keep it open:
// syncfs reports the failed writes since its descriptor was opened, so a new descriptor would miss a failure that
// another process has been told of.
func OpenForSyncfs(dir string) *os.File {
	var kernel unix.Utsname
	var fs unix.Statfs_t
	if unix.Uname(&kernel) != nil || unix.Statfs(dir, &fs) != nil ||
		!syncfsIsEnough(unix.ByteSliceToString(kernel.Release[:]), int64(fs.Type)) {
		return nil
	}
	d, err := os.Open(dir)
	if err != nil {
		return nil
	}
	return d
}

// syncfsIsEnough reports whether a syncfs that succeeds proves that all files are durable. Before Linux 5.8 it reports
// no failed writes, and FUSE does not pass it on to the file system's server.
func syncfsIsEnough(release string, fsType int64) bool {
	var major, minor int
	if _, err := fmt.Sscanf(release, "%d.%d", &major, &minor); err != nil || fsType == unix.FUSE_SUPER_MAGIC {
		return false
	}
	return major > 5 || major == 5 && minor >= 8
}

// Syncfs makes all files of a folder's file system durable.
func Syncfs(dir Descriptor) error { return unix.Syncfs(int(dir.Fd())) }

// TryLock takes a lock that lasts until the file is closed, or returns false if it is held. It is a record lock of byte
// 0, which a JVM sees too. It belongs to the open file, so it also excludes a second holder in this process.
func TryLock(f Descriptor) (bool, error) {
	err := unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_WRLCK, Len: 1})
	if errors.Is(err, unix.EAGAIN) || errors.Is(err, unix.EACCES) {
		return false, nil
	}
	return err == nil, err
}

// LockHolder reports whether a file is locked, and takes no lock. The pid is -1 for a lock of TryLock.
func LockHolder(f Descriptor) (held bool, pid int, err error) { return recordLock(f, unix.F_OFD_GETLK) }

// IsLastReference reports whether a file has no name, and is neither open nor mapped anywhere but through f. The kernel
// grants a write lease only then.
func IsLastReference(f Descriptor) bool {
	var st unix.Stat_t
	if unix.Fstat(int(f.Fd()), &st) != nil || st.Nlink > 0 {
		return false
	}
	if _, err := unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_WRLCK); err != nil {
		return false
	}
	_, err := unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_UNLCK)
	return err == nil
}
