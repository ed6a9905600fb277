package platform

import (
	"testing"

	"golang.org/x/sys/unix"
)

// TestSpaceCountsFragments: statfs counts in f_frsize, which f_bsize is not on every file system.
func TestSpaceCountsFragments(t *testing.T) {
	for _, c := range []struct {
		frsize, bsize int64
		want          Space
	}{
		{4096, 4096, Space{Total: 100 << 12, Free: 50 << 12, Usable: 40 << 12}},
		{4096, 1 << 20, Space{Total: 100 << 12, Free: 50 << 12, Usable: 40 << 12}}, // FUSE, NFS
		{512, 131072, Space{Total: 100 << 9, Free: 50 << 9, Usable: 40 << 9}},      // ZFS
		{0, 1024, Space{Total: 100 << 10, Free: 50 << 10, Usable: 40 << 10}},
	} {
		got := spaceOf(&unix.Statfs_t{Frsize: c.frsize, Bsize: c.bsize, Blocks: 100, Bfree: 50, Bavail: 40})
		if got != c.want {
			t.Errorf("frsize %d, bsize %d: %+v, want %+v", c.frsize, c.bsize, got, c.want)
		}
	}
}
