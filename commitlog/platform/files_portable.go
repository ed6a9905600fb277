//go:build !linux || raftmq_portable

package platform

import (
	"errors"
	"os"
)

// Portable says that this build uses plain file operations only.
const Portable = true

// Allocate has no portable form.
func Allocate(Descriptor, int64, int64) error { return errors.ErrUnsupported }

// Extend has no portable form.
func Extend(Descriptor, int64) error { return errors.ErrUnsupported }

// PunchHole has no portable form.
func PunchHole(Descriptor, int64, int64) error { return errors.ErrUnsupported }

// ZeroRange has no portable form.
func ZeroRange(Descriptor, int64, int64) error { return errors.ErrUnsupported }

// NextData has no portable form.
func NextData(Descriptor, int64) (int64, error) { return 0, errors.ErrUnsupported }

// DataSync has no portable form.
func DataSync(Descriptor) error { return errors.ErrUnsupported }

// Syncfs has no portable form.
func Syncfs(Descriptor) error { return errors.ErrUnsupported }

// FinishMsync makes durable what msync has written, which on macOS may still be in the disk's cache.
func FinishMsync(f *os.File) error { return f.Sync() }

// OpenDirect returns nil: all writes use the page cache.
func OpenDirect(Descriptor, int64) *os.File { return nil }

// OpenForSyncfs returns nil: each file is synced on its own.
func OpenForSyncfs(string) *os.File { return nil }

// StartWriteback leaves the time of writing to the kernel.
func StartWriteback(Descriptor, int64, int64) error { return nil }

// DropCache leaves the page cache to the kernel.
func DropCache(Descriptor, int64, int64) error { return nil }

// Advise gives no advice.
func Advise([]byte, Advice) error { return nil }

// IsLastReference returns false, because there is no portable way to find out.
func IsLastReference(Descriptor) bool { return false }
