//go:build !raftmq_portable

package platform

import (
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// TestDirectWritesAreSynced: the Raft log does not sync what it has written through this descriptor.
func TestDirectWritesAreSynced(t *testing.T) {
	f, err := os.Create(filepath.Join(t.TempDir(), "file"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	direct := OpenDirect(f, 4096)
	if direct == nil {
		t.Skip("this file system is written through the page cache")
	}
	defer direct.Close()
	if flags, err := unix.FcntlInt(direct.Fd(), unix.F_GETFL, 0); err != nil || flags&unix.O_DSYNC == 0 {
		t.Fatalf("the kernel reports the flags %#o, %v", flags, err)
	}
}
