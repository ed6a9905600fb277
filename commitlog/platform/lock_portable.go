//go:build darwin || (linux && raftmq_portable)

package platform

import (
	"errors"

	"golang.org/x/sys/unix"
)

// TryLock takes a lock that lasts until the file is closed, or returns false if it is held. On macOS flock and a JVM's
// record lock exclude each other.
func TryLock(f Descriptor) (bool, error) { return flock(f, unix.LOCK_EX) }

// LockHolder reports whether a file is locked. The pid is -1 for a lock of TryLock. Where the test of record locks does
// not show those, it holds a shared lock for a moment.
func LockHolder(f Descriptor) (held bool, pid int, err error) {
	if held, pid, err = recordLock(f, unix.F_GETLK); held || err != nil {
		return held, pid, err
	}
	if free, err := flock(f, unix.LOCK_SH); !free {
		return err == nil, -1, err
	}
	return false, 0, unix.Flock(int(f.Fd()), unix.LOCK_UN)
}

func flock(f Descriptor, how int) (bool, error) {
	err := unix.Flock(int(f.Fd()), how|unix.LOCK_NB)
	if errors.Is(err, unix.EWOULDBLOCK) {
		return false, nil
	}
	return err == nil, err
}
