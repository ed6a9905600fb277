package store

import (
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// TestReserveTakesBlocks: whatever fallocate does, the reserve has its blocks, or it would have nothing to give up.
func TestReserveTakesBlocks(t *testing.T) {
	const size = 3 << 20
	for name, allocate := range map[string]func(*os.File, int64) error{
		"fallocate":                         fallocate,
		"one that takes nothing, as on ZFS": func(*os.File, int64) error { return nil },
		"none":                              func(*os.File, int64) error { return unix.EOPNOTSUPP },
	} {
		r := reserve{path: filepath.Join(t.TempDir(), "reserve"), size: size, allocate: allocate}
		if err := r.make(); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		var st unix.Stat_t
		if err := unix.Stat(r.path, &st); err != nil {
			t.Fatal(err)
		}
		if st.Size != size || st.Blocks*512 < size || r.missing() != 0 {
			t.Errorf("%s: %d bytes, %d of them in blocks, missing %d", name, st.Size, st.Blocks*512, r.missing())
		}
		next := reserve{path: r.path, size: size}
		if next.adopt(); next.missing() != 0 {
			t.Errorf("%s: the next process does not know it", name)
		}
		if !r.release() || r.missing() != size {
			t.Errorf("%s: it was not given back", name)
		}
	}
}
