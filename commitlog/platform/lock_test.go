//go:build unix

package platform

import (
	"os"
	"path/filepath"
	"testing"
)

func TestLockBelongsToTheOpenFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "lock")
	var files [3]*os.File
	for i := range files {
		f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		files[i] = f
	}
	first, second, observer := files[0], files[1], files[2]
	expect := func(wasHeld bool, taker *os.File) {
		t.Helper()
		if held, _, err := LockHolder(observer); held != wasHeld || err != nil {
			t.Errorf("held: %t, %v", held, err)
		}
		if taken, err := TryLock(taker); taken == wasHeld || err != nil {
			t.Errorf("taken: %t, %v", taken, err)
		}
	}
	expect(false, first)
	expect(true, second)
	first.Close()
	expect(false, second)
}
