package mappedfile

import (
	"errors"
	"fmt"
	"syscall"

	"raftmq/commitlog/platform"
)

// ErrLockLimit: the limit on locked memory (RLIMIT_MEMLOCK) forbids it.
var ErrLockLimit = errors.New("mappedfile: not allowed to lock memory")

// Lock keeps b in memory (mlock).
func Lock(b []byte) error {
	err := platform.LockMemory(b)
	if err == nil {
		return nil
	}
	if !errors.Is(err, syscall.ENOMEM) && !errors.Is(err, syscall.EPERM) && !errors.Is(err, syscall.EAGAIN) {
		return fmt.Errorf("mappedfile: mlock of %d bytes: %w", len(b), err)
	}
	limit := "unknown"
	if most, err := platform.LockedMemoryLimit(); err == nil {
		limit = fmt.Sprintf("%d bytes", most)
	}
	return fmt.Errorf("%w: %d bytes, the process's limit is %s: raise it (ulimit -l unlimited, "+
		"LimitMEMLOCK=infinity in a systemd unit) or give the process CAP_IPC_LOCK: %w",
		ErrLockLimit, len(b), limit, err)
}
