package consumequeue

import (
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// openForSyncfs opens a folder for syncfs, or returns nil where each file must be synced on its own. The folder stays
// open because syncfs reports the failed writes since its descriptor was opened: a new descriptor would miss a failure
// that another process has been told of.
func openForSyncfs(dir string) *os.File {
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
