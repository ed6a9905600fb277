package raftlog

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"testing"
)

// TestBlockFileHoldsWhatWasAppended: appends of any size and alignment, with reads that fill the page cache beside
// them, leave their bytes and then only zeros, also when the file is opened again in the middle of a block.
func TestBlockFileHoldsWhatWasAppended(t *testing.T) {
	t.Parallel()
	for _, direct := range []bool{false, true} {
		t.Run(fmt.Sprint("direct=", direct), func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "file")
			random := rand.NewChaCha8([32]byte{1})
			var want []byte
			for range 3 {
				file, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o644)
				if err != nil {
					t.Fatal(err)
				}
				f := (&spareFS{direct: direct}).blocks(file)
				var readers sync.WaitGroup
				for i, size := range []int{8, blockBytes - 8, blockBytes, 1, 700, blockBuffer, 3, blockBuffer + 5000} {
					at := len(want)
					want = append(want, make([]byte, size)...)
					_, _ = random.Read(want[at:])
					if n, err := f.WriteAt(want[at:], int64(at)); n != size || err != nil {
						t.Fatalf("wrote %d of %d bytes at %d: %v", n, size, at, err)
					}
					if err := f.writeZeros(int64(len(want)), int64(len(want)+i%2*10_000)); err != nil {
						t.Fatal(err)
					}
					written := want[at:]
					readers.Go(func() {
						got := make([]byte, size)
						if _, err := f.ReadAt(got, int64(at)); err != nil || !bytes.Equal(got, written) {
							t.Errorf("the %d bytes at %d differ: %v", size, at, err)
						}
					})
				}
				readers.Wait()
				if err := f.Close(); err != nil {
					t.Fatal(err)
				}
			}
			got, err := os.ReadFile(path)
			rest, ok := bytes.CutPrefix(got, want)
			if err != nil || !ok || len(bytes.Trim(rest, "\x00")) > 0 {
				t.Errorf("the file is not the %d bytes that were written and zeros: %v", len(want), err)
			}
		})
	}
}
