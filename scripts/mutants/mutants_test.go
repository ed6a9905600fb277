package main

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"raftmq/scripts/testkit"
)

func TestMutations(t *testing.T) {
	source := `package p
func f(sizes []int) (total int, err error) {
	mu.Lock()
	for _, size := range sizes {
		if size < 0 {
			logger.Warn("negative", "size", size+1)
			continue
		}
		total += min(size, 9)
	}
	if err != nil {
		return 0, fmt.Errorf("after %d", total-1)
	}
	return total, nil
}`
	found, err := mutationsOf("p.go", []byte(source))
	if err != nil {
		t.Fatal(err)
	}
	var changed []string
	for _, m := range found {
		changed = append(changed, strings.TrimSpace(strings.Split(string(m.applyTo([]byte(source))), "\n")[m.line-1]))
	}
	want := []string{"if false { total += min(size, 9) }", "if false && (size < 0) {", "if size <= 0 {", "break",
		"total += max(size, 9)"}
	if !slices.Equal(changed, want) {
		t.Errorf("the changed lines are %q, want %q", changed, want)
	}
}

func TestAddedLines(t *testing.T) {
	got := addedLines("--- a/old.go\n+++ b/p.go\n@@ -3 +3,2 @@ func f() {\n-a\n+b\n+c\n@@ -9 +9,0 @@\n-d\n" +
		"--- a/gone.go\n+++ /dev/null\n@@ -1 +0,0 @@\n-e\n" +
		"--- /dev/null\n+++ b/q/new.go\n@@ -0,0 +1 @@\n+f\n")
	want := map[place]bool{{"p.go", 3}: true, {"p.go", 4}: true, {"q/new.go", 1}: true}
	if !maps.Equal(got, want) {
		t.Errorf("the added lines are %v, want %v", got, want)
	}
}

func TestEachPackageOfTheDrawExists(t *testing.T) {
	for _, folder := range messageCode {
		if files, _ := filepath.Glob(filepath.Join("../..", folder, "*.go")); len(files) == 0 {
			t.Errorf("%s has no source", folder)
		}
	}
}

func TestDrawAndTry(t *testing.T) {
	testkit.Slow(t, "it compiles three mutants")
	t.Chdir(t.TempDir())
	for path, text := range map[string]string{
		"go.mod": "module m\n",
		"p/p.go": "package p\n" +
			"func tested(n int) int { return n + 1 }\n" +
			"func untested(n int) int { return n + 2 }\n" +
			"func text(s string) string { return s + s }\n",
		"p/p_test.go": "package p\nimport \"testing\"\nfunc TestP(t *testing.T) { if tested(1) != 2 { t.Fail() } }\n",
	} {
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	for _, count := range []int{2, 3} {
		if err := draw([]string{"p"}, "", 1, count, "drawn"); err != nil {
			t.Fatal(err)
		}
	}
	var out strings.Builder
	if err := tryAll("drawn", &out); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"caught   p/p.go:2:", "survived p/p.go:3:", "invalid  p/p.go:4:",
		"1 caught, 1 survived, 1 invalid"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the output lacks %q:\n%s", want, &out)
		}
	}
	if err := writePatch("drawn/001.patch", []byte("another bug")); err == nil {
		t.Error("a patch with a verdict was replaced")
	}
}
