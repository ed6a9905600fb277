package objects

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
)

// TestFolderWrite: what a failed write leaves is either what was there, or the beginning of a segment.
func TestFolderWrite(t *testing.T) {
	segment, cut := SegmentDir+"/0", errors.New("cut")
	for _, tt := range []struct {
		name, before string
		fails        error
		want         string // "" for no file
	}{
		{segment, "", nil, "new"},
		{segment, "", cut, "new"},
		{segment, "former", nil, "new"},
		{segment, "former", cut, "former"},
		{"backup.json", "", cut, ""},
		{"backup.json", "former", cut, "former"},
		{"backup.json", "former", nil, "new"},
	} {
		f := Folder(filepath.Join(t.TempDir(), "backup"))
		if tt.before != "" {
			must(t, f.Put(t.Context(), tt.name, []byte(tt.before)))
			must(t, os.WriteFile(f.Where(tt.name+Unfinished), []byte("left by a crash"), 0o600))
		}
		err := f.Write(tt.name, func(w io.Writer) error {
			_, err := io.WriteString(w, "new")
			return errors.Join(err, tt.fails)
		})
		got, _ := os.ReadFile(f.Where(tt.name))
		if _, left := os.Stat(f.Where(tt.name + Unfinished)); !errors.Is(err, tt.fails) || string(got) != tt.want ||
			left == nil {
			t.Errorf("%+v: %q, %v, temporary file: %v", tt, got, err, left)
		}
	}
}

// Bucket-Never-Stalls: a call that hangs in the file system does not keep its caller.
func TestHangingCallIsAbandoned(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	_, err := abandonable(ctx, func() (int, error) {
		cancel()
		<-t.Context().Done()
		return 0, nil
	})
	if !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
}

func TestADeleterStaysInItsFolders(t *testing.T) {
	f := Folder(t.TempDir())
	must(t, f.Put(t.Context(), "tier/a", []byte("a")))
	for _, name := range []string{"tier/a", "points/../tier/a"} {
		if DeleterOf(f, PointDir)(t.Context(), name) == nil {
			t.Errorf("%s was deleted", name)
		}
	}
	_, err := f.Get(t.Context(), "tier/a", 0, 1)
	must(t, err)
	must(t, DeleterOf(f, TierDir)(t.Context(), "tier/a"))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
