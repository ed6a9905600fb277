package objects

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"raftmq/commitlog/pace"
	"raftmq/scripts/testkit"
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

func TestAFolderRefusesCallsWhileTooManyHang(t *testing.T) {
	testkit.Eventually(t, "the end of the calls of earlier tests", func() bool { return calls.Load() == 0 })
	folder := Folder(t.TempDir())
	synctest.Test(t, func(t *testing.T) {
		back := make(chan struct{})
		for i := range mostCalls {
			ctx, giveUp := context.WithCancel(t.Context())
			_, err := abandonable(ctx, func() (struct{}, error) {
				giveUp()
				return <-back, nil
			})
			if !errors.Is(err, context.Canceled) {
				t.Errorf("call %d has the result %v", i, err)
			}
		}
		if _, err := folder.List(t.Context(), ""); !errors.Is(err, errHanging) {
			t.Errorf("a further call has the result %v", err)
		}
		close(back)
		synctest.Wait()
		if _, err := folder.List(t.Context(), ""); err != nil {
			t.Errorf("the file system is back, and a call has the result %v", err)
		}
	})
}

func TestTwoWritersMayCreateTheSameFolder(t *testing.T) {
	dir := filepath.Join(t.TempDir(), TierDir)
	if err := errors.Join(createDir(dir), createDir(dir)); err != nil {
		t.Error(err)
	}
}

func TestAFailedPutNamesTheWholePath(t *testing.T) {
	folder := Folder(t.TempDir())
	obstacle := folder.Where("object" + Unfinished)
	if err := os.Mkdir(obstacle, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := folder.Put(t.Context(), "object", nil); err == nil || !strings.Contains(err.Error(), obstacle) {
		t.Errorf("the error is %v, want one about %s", err, obstacle)
	}
}

func TestTheMissingFoldersAreListedFromTheInnermostOn(t *testing.T) {
	outer := filepath.Join(t.TempDir(), "outer")
	folder := Folder(filepath.Join(outer, "inner"))
	if got, want := folder.MissingDirs(t.Context()), []string{string(folder), outer}; !slices.Equal(got, want) {
		t.Errorf("the missing folders are %q, want %q", got, want)
	}
	must(t, folder.Put(t.Context(), "object", nil))
	if got := folder.MissingDirs(t.Context()); len(got) > 0 {
		t.Errorf("after a Put, the missing folders are %q", got)
	}
}

func TestAListFailsIfItCannotDescribeAnObject(t *testing.T) {
	folder := Folder(t.TempDir())
	must(t, folder.Put(t.Context(), TierDir+"/object", nil))
	must(t, os.Chmod(folder.Where(TierDir), 0o400))
	defer func() { must(t, os.Chmod(folder.Where(TierDir), 0o700)) }()
	if _, err := os.Stat(folder.Where(TierDir + "/object")); err == nil {
		t.Skip("permissions do not restrict this user")
	}
	if list, err := folder.List(t.Context(), TierDir); !errors.Is(err, os.ErrPermission) {
		t.Errorf("the list is %v, %v", list, err)
	}
}

func TestAFileIsWrittenBackInWholeSlices(t *testing.T) {
	file, err := os.Create(filepath.Join(t.TempDir(), "object"))
	must(t, err)
	defer file.Close()
	w := &writeback{file: file}
	for _, step := range []struct{ bytes, started int64 }{
		{pace.Slice - 1, 0}, {1, pace.Slice}, {2*pace.Slice + 1, 3 * pace.Slice},
	} {
		_, err := w.Write(make([]byte, step.bytes))
		if err != nil || w.started != step.started {
			t.Errorf("of %d bytes, %d are being written back, want %d: %v", w.done, w.started, step.started, err)
		}
	}
}
