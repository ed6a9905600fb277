package platform

import (
	"os"

	"golang.org/x/sys/unix"
)

const bootClock = unix.CLOCK_BOOTTIME

// ErrCorruptFileSystem is what a file system answers when its own structures are damaged.
var ErrCorruptFileSystem error = unix.EUCLEAN

// countedBlock is the unit of the counts of statfs. That is f_frsize, the fragment size, and not f_bsize, the best size
// of a transfer: both are equal on ext4 and XFS, and differ on FUSE, NFS and ZFS.
func countedBlock(st *unix.Statfs_t) int64 {
	if st.Frsize <= 0 { // a file system that does not say it
		return int64(st.Bsize)
	}
	return int64(st.Frsize)
}

// BootID returns a UUID that changes with each start of the machine.
func BootID() (string, error) {
	text, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	return string(text), err
}

// MemoryBytes returns the size of the machine's memory.
func MemoryBytes() (int64, error) {
	var info unix.Sysinfo_t
	err := unix.Sysinfo(&info)
	return int64(info.Totalram) * int64(info.Unit), err
}
