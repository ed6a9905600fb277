//go:build unix

package platform

import (
	"fmt"
	"io/fs"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Unix says that files have owners and modes, that folders can be synced, and that a server can run.
const Unix = true

// UserSignals are SIGUSR1 and SIGUSR2.
var UserSignals = []os.Signal{unix.SIGUSR1, unix.SIGUSR2}

// Describe returns what the system knows of a file.
func Describe(info fs.FileInfo) File {
	st, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return File{DiskBytes: info.Size()}
	}
	return File{
		Device:    uint64(st.Dev),
		Inode:     st.Ino,
		UID:       int(st.Uid),
		GID:       int(st.Gid),
		DiskBytes: st.Blocks * 512,
	}
}

// SpaceOf returns the size of the file system that a path is on.
func SpaceOf(path string) (Space, error) {
	var st unix.Statfs_t
	if err := unix.Statfs(path, &st); err != nil {
		return Space{}, err
	}
	return spaceOf(&st), nil
}

func spaceOf(st *unix.Statfs_t) Space {
	block := countedBlock(st)
	return Space{Total: int64(st.Blocks) * block, Free: int64(st.Bfree) * block, Usable: int64(st.Bavail) * block}
}

func recordLock(f Descriptor, command int) (held bool, pid int, err error) {
	lock := unix.Flock_t{Type: unix.F_RDLCK} // all bytes; only a write lock is in its way
	if err := unix.FcntlFlock(f.Fd(), command, &lock); err != nil {
		return false, 0, err
	}
	return lock.Type != unix.F_UNLCK, int(lock.Pid), nil
}

// KeepFilesPrivate lets only their owner read the files and folders that this process makes from now on.
func KeepFilesPrivate() { unix.Umask(0o077) }

// OpenFilesLimit returns how many descriptors this process may have.
func OpenFilesLimit() (uint64, error) { return limit(unix.RLIMIT_NOFILE) }

// LockedMemoryLimit returns how many bytes this process may lock.
func LockedMemoryLimit() (uint64, error) { return limit(unix.RLIMIT_MEMLOCK) }

func limit(resource int) (uint64, error) {
	var l unix.Rlimit
	err := unix.Getrlimit(resource, &l)
	return l.Cur, err
}

// LockMemory keeps b in memory.
func LockMemory(b []byte) error { return unix.Mlock(b) }

// UnlockMemory ends LockMemory.
func UnlockMemory(b []byte) error { return unix.Munlock(b) }

// SinceBoot is a monotonic clock that counts the time in which the machine was suspended, which Go's does not.
func SinceBoot() time.Duration {
	var t unix.Timespec
	if err := unix.ClockGettime(bootClock, &t); err != nil {
		panic(fmt.Sprintf("platform: clock since boot: %v", err)) // Linux 2.6.39 and macOS 10.12 have it
	}
	return time.Duration(t.Nano())
}
