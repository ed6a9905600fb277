package platform

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"
	"time"
)

// Unix says that files have owners and modes, that folders can be synced, and that a server can run.
const Unix = false

var (
	// UserSignals is empty: Windows has none.
	UserSignals []os.Signal
	// ErrCorruptFileSystem is ERROR_DISK_CORRUPT.
	ErrCorruptFileSystem error = syscall.Errno(1393)

	errWindows = fmt.Errorf("%w on Windows", errors.ErrUnsupported)
	started    = time.Now()
)

// Describe knows only a file's size.
func Describe(info fs.FileInfo) File { return File{DiskBytes: info.Size()} }

// KeepFilesPrivate does nothing: new files inherit the rights of their folder.
func KeepFilesPrivate() {}

// SinceBoot is Go's monotonic clock.
func SinceBoot() time.Duration { return time.Since(started) }

// Only a store needs the functions below. It cannot take its lock, so it does not open.

func TryLock(Descriptor) (bool, error)         { return false, errWindows }
func LockHolder(Descriptor) (bool, int, error) { return false, 0, errWindows }
func SpaceOf(string) (Space, error)            { return Space{}, errWindows }
func OpenFilesLimit() (uint64, error)          { return 0, errWindows }
func LockedMemoryLimit() (uint64, error)       { return 0, errWindows }
func LockMemory([]byte) error                  { return errWindows }
func UnlockMemory([]byte) error                { return errWindows }
func BootID() (string, error)                  { return "", errWindows }
func MemoryBytes() (int64, error)              { return 0, errWindows }
