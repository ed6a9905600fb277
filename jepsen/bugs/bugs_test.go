package bugs

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Each patch says what it is for, and applies to today's source.
func TestPatchesApply(t *testing.T) {
	if len(Names()) < 12 {
		t.Errorf("%d bugs", len(Names()))
	}
	for _, name := range Names() {
		t.Run(name, func(t *testing.T) {
			if about := About(name); !strings.HasPrefix(about, "Breaks ") || !strings.Contains(about, "; found by ") {
				t.Errorf("first line %q, want \"Breaks PROMISE; found by CHECK\"", about)
			}
			if _, err := plant(t.Context(), name, filepath.Join("..", ".."), t.TempDir()); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestPatchesCompile(t *testing.T) {
	if testing.Short() {
		t.Skip("compiles a package for each patch")
	}
	for _, name := range Names() {
		if err := Compile(t.Context(), name); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// A patch still applies when its lines have moved, and fails when they are gone.
func TestPlant(t *testing.T) {
	name := Names()[0]
	files, err := touches(name)
	if err != nil || len(files) == 0 {
		t.Fatal(files, err)
	}
	source := t.TempDir()
	write := func(change func(string) string) {
		t.Helper()
		for _, file := range files {
			b, err := os.ReadFile(filepath.Join("..", "..", file))
			if err != nil {
				t.Fatal(err)
			}
			path := filepath.Join(source, file)
			err = errors.Join(os.MkdirAll(filepath.Dir(path), 0o755),
				os.WriteFile(path, []byte(change(string(b))), 0o644))
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	write(func(s string) string { return strings.Repeat("// moved\n", 100) + s })
	if _, err := plant(t.Context(), name, source, t.TempDir()); err != nil {
		t.Errorf("moved by 100 lines: %v", err)
	}
	write(func(string) string { return "package other\n" })
	if _, err := plant(t.Context(), name, source, t.TempDir()); !errors.Is(err, ErrStale) {
		t.Errorf("other lines: %v", err)
	}
	if _, err := plant(t.Context(), name, t.TempDir(), t.TempDir()); !errors.Is(err, ErrStale) {
		t.Errorf("no such files: %v", err)
	}
	if err := Compile(t.Context(), "none"); err == nil || !strings.Contains(err.Error(), name) {
		t.Errorf("an unknown bug: %v", err)
	}
}
