package layout

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestFaultCases: each fault case that source and documents cite is in docs/internals/faults.md, and each that
// is there has a test.
func TestFaultCases(t *testing.T) {
	const root = "../.."
	page := filepath.Join(root, "docs/internals/faults.md")
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	tested := map[string]bool{} // by case
	for _, m := range regexp.MustCompile(`(?m)^\| (F\d\d) \|`).FindAllStringSubmatch(string(text), -1) {
		tested[m[1]] = false
	}
	id := regexp.MustCompile(`\bF\d\d\b`)
	test := regexp.MustCompile(`(?m)^func Test\w+\(t \*testing\.T\) \{ // (F\d\d.*)$`)
	err = filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || path == page ||
			!strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, ".md") {
			return err
		}
		source, err := os.ReadFile(path)
		for _, cited := range id.FindAllString(string(source), -1) {
			if _, ok := tested[cited]; !ok {
				t.Errorf("%s cites %s, which is not in docs/internals/faults.md", path, cited)
			}
		}
		for _, m := range test.FindAllStringSubmatch(string(source), -1) {
			for _, named := range id.FindAllString(m[1], -1) {
				tested[named] = true
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	for name, ok := range tested {
		if !ok {
			t.Errorf("%s has no test", name)
		}
	}
}
