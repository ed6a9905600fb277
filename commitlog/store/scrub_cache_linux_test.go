//go:build !raftmq_portable

package store

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"
)

func TestScrubLeavesOnlyNeededPagesInTheCache(t *testing.T) {
	const mib, written, consumerAt = 1 << 20, 16, 8
	for name, c := range map[string]struct{ keepCached, wantFrom int64 }{
		"the log reuses its pages": {mib, consumerAt * mib},
		"the kernel decides":       {0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			cfg := testConfig(t, folderOnDisk(t))
			cfg.FS, cfg.SegmentSize, cfg.MessageIndexEnable = nil, 2*written*mib, false
			cfg.KeepCached, cfg.ScrubRate = c.keepCached, 1<<40
			s := open(t, cfg)
			for i := range uint64(written * 64) {
				apply(t, s, i+1, command{topic: "T", bodies: [][]byte{bytes.Repeat([]byte("x"), mib/64)}})
			}
			s.Publish()
			if err := s.FlushAll(); err != nil {
				t.Fatal(err)
			}
			s.log.ReadFrom(consumerAt * mib)
			for range 2 { // The first pass may have been under way.
				passes := s.ScrubStats().Passes
				s.ScrubNow()
				eventually(t, "a pass of the scrub", func() bool { return s.ScrubStats().Passes > passes })
			}
			// The kernel may keep or evict single pages.
			path := s.log.SegmentPath(0)
			if share := cachedShare(t, path, 0, c.wantFrom); share > 0.5 {
				t.Errorf("%.2f of the pages that only the scrub has read are cached", share)
			}
			if share := cachedShare(t, path, c.wantFrom, written*mib); share < 0.75 {
				t.Errorf("only %.2f of the pages from offset %d on are cached", share, c.wantFrom)
			}
		})
	}
}

// folderOnDisk returns a temporary folder whose pages can leave the page cache.
func folderOnDisk(t *testing.T) string {
	dir, err := os.MkdirTemp("/var/tmp", "raftmq-test-")
	if err != nil {
		t.Skip("the test needs /var/tmp:", err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	var stat unix.Statfs_t
	if err := unix.Statfs(dir, &stat); err != nil || stat.Type == unix.TMPFS_MAGIC {
		t.Skip("the test needs /var/tmp on a disk")
	}
	return filepath.Join(dir, "store")
}

// cachedShare returns which part of a file's range is in the page cache.
func cachedShare(t *testing.T, path string, from, to int64) float64 {
	if from == to {
		return 0
	}
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	data, err := unix.Mmap(int(file.Fd()), from, int(to-from), unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = unix.Munmap(data) }()
	pages := make([]byte, len(data)/os.Getpagesize())
	_, _, errno := unix.Syscall(unix.SYS_MINCORE, uintptr(unsafe.Pointer(&data[0])), uintptr(len(data)),
		uintptr(unsafe.Pointer(&pages[0])))
	if errno != 0 {
		t.Fatal(errno)
	}
	cached := 0
	for _, page := range pages {
		cached += int(page & 1)
	}
	return float64(cached) / float64(len(pages))
}
