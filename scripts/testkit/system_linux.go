package testkit

import (
	"fmt"
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

// SmallDisk mounts a file system of so many MiB at dir until the test ends, or skips the test.
func SmallDisk(t *testing.T, dir string, mib int) {
	t.Helper()
	if err := unix.Mount("raftmq-test", dir, "tmpfs", 0, fmt.Sprintf("size=%dm", mib)); err != nil {
		t.Skipf("it needs root, to mount a small file system: %v", err)
	}
	t.Cleanup(func() {
		if err := unix.Unmount(dir, unix.MNT_DETACH); err != nil {
			t.Errorf("unmount: %v", err)
		}
	})
}

// CapMemory limits the memory of a running process.
func CapMemory(t *testing.T, pid int, bytes uint64) {
	t.Helper()
	if err := unix.Prlimit(pid, unix.RLIMIT_DATA, &unix.Rlimit{Cur: bytes, Max: bytes}, nil); err != nil {
		t.Fatal(err)
	}
}

// MemoryDir makes a folder in a file system in memory, if there is one with 2 GiB free. The caller removes it.
func MemoryDir() (dir string, ok bool) {
	const memory = "/dev/shm"
	var free unix.Statfs_t
	if err := unix.Statfs(memory, &free); err != nil || free.Bavail*uint64(free.Bsize) < 2<<30 {
		return "", false
	}
	dir, err := os.MkdirTemp(memory, "raftmq-test-")
	return dir, err == nil
}
