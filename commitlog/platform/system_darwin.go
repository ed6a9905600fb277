package platform

import "golang.org/x/sys/unix"

// bootClock continues while a Mac sleeps.
const bootClock = unix.CLOCK_MONOTONIC_RAW

// ErrCorruptFileSystem is what a file system answers when its own structures are damaged.
var ErrCorruptFileSystem error = unix.EIO

func countedBlock(st *unix.Statfs_t) int64 { return int64(st.Bsize) }

// BootID returns a UUID that changes with each start of the machine.
func BootID() (string, error) { return unix.Sysctl("kern.bootsessionuuid") }

// MemoryBytes returns the size of the machine's memory.
func MemoryBytes() (int64, error) {
	size, err := unix.SysctlUint64("hw.memsize")
	return int64(size), err
}
