//go:build linux && !raftmq_portable

package mappedfile

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// TestUncache: durable pages leave the page cache and read as before; what is not durable, is outside of the range or
// belongs to a file that is locked in memory stays.
func TestUncache(t *testing.T) {
	dir := t.TempDir()
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil || st.Type == unix.TMPFS_MAGIC {
		t.Skipf("%s is in memory (%v)", dir, err)
	}
	const size = 4 << 20
	q := open(t, Options{Dir: dir, FileSize: size, Staged: true})
	var want []byte
	for i := range 5 { // to the middle of the third file
		half := bytes.Repeat([]byte{byte(i + 1)}, size/2)
		b, err := q.Append(len(half))
		if err != nil {
			t.Fatal(err)
		}
		copy(b, half)
		if err := q.WriteOut(); err != nil {
			t.Fatal(err)
		}
		q.Commit(int64(len(half)))
		want = append(want, half...)
		if i == 3 {
			if _, err := q.Flush(0); err != nil {
				t.Fatal(err)
			}
		}
	}
	files := q.list()
	const from, to = size / 4, 3 * size
	if err := q.Uncache(from, to); err != nil {
		t.Fatal(err)
	}
	for i, expected := range []int{size / 4, 0, size / 2} {
		if n := resident(t, files[i].data[:min(size, len(want)-i*size)]) * os.Getpagesize(); n != expected {
			t.Errorf("file %d has %d bytes in memory, expected %d", i, n, expected)
		}
	}
	for off := int64(0); off < int64(len(want)); off += size {
		if got := read(t, q, off, size); !bytes.Equal(got, want[off:off+int64(len(got))]) {
			t.Fatalf("other bytes from %d on", off)
		}
	}
	files[0].locked.Store(true)
	if err := q.Uncache(0, size); err != nil {
		t.Fatal(err)
	}
	if n := resident(t, files[0].data) * os.Getpagesize(); n != size {
		t.Errorf("%d bytes of a locked file are in memory", n)
	}
}

func TestFreeMemoryLeaves(t *testing.T) {
	path := filepath.Join(t.TempDir(), "order")
	if freeMemoryLeaves(path) {
		t.Error("without the kernel's parameter")
	}
	for text, want := range map[string]bool{
		"9\n":          true,
		"0\n":          true,
		"5\n":          true,  // virtio-balloon with pages of 64 KiB
		"11\n":         false, // Linux 5.14 to 6.1 without a balloon
		"14\n":         false, // the same with pages of 64 KiB
		"4294967295\n": false,
		"-1\n":         false,
		"":             false,
	} {
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		if got := freeMemoryLeaves(path); got != want {
			t.Errorf("%q: %v, expected %v", text, got, want)
		}
	}
}

// TestStartWriteback: the pages of the range are no longer dirty, and they count as flushed only after a Flush.
func TestStartWriteback(t *testing.T) {
	const size = 4 << 20
	q := open(t, Options{Dir: t.TempDir(), FileSize: size})
	if err := q.WriteAt(bytes.Repeat([]byte{7}, 2*size), 0); err != nil {
		t.Fatal(err)
	}
	q.StartWriteback(size/2, size+size/2)
	if got := q.FlushedOffset(); got != 0 {
		t.Errorf("flushed up to %d without a flush", got)
	}
	for i, part := range []unix.CachestatRange{{Off: size / 2, Len: size / 2}, {Len: size / 2}} {
		var st unix.Cachestat_t
		fd := q.list()[i].handle.(*osHandle).file.Fd()
		// Pages that the kernel was writing already are skipped: wait for those, and start again.
		if err := unix.SyncFileRange(int(fd), 0, 0, unix.SYNC_FILE_RANGE_WAIT_BEFORE); err != nil {
			t.Fatal(err)
		}
		q.StartWriteback(size/2, size+size/2)
		if err := unix.Cachestat(uint(fd), &part, &st, 0); err != nil {
			t.Skipf("dirty pages cannot be counted before Linux 6.5: %v", err)
		}
		if st.Dirty != 0 {
			t.Errorf("file %d has %d dirty pages in the range", i, st.Dirty)
		}
	}
	if end, err := q.Flush(0); err != nil || end != 2*size {
		t.Errorf("flushed up to %d: %v", end, err)
	}
}
