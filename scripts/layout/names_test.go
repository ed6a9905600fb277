package layout

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// reserved are names that the code below some folders may not use, except in tests.
var reserved = []struct {
	names, in, except *regexp.Regexp
	instead           string
}{{
	regexp.MustCompile(`command\.(Kind\w+|(Topic|Group|KV|User|Permissions)(Put|Delete)|Offsets(Commit|Skip))\b`),
	regexp.MustCompile(`^transport/`), regexp.MustCompile(`^transport/broker/brokertest/`),
	"a front end decodes a request and calls fsm/catalog or fsm/messaging",
}, {
	regexp.MustCompile(`metadata\.\w+Namespace\b|\.(Put|Delete)?KV(Namespace)?\(|command\.(Kind)?KV(Put|Delete)\b`),
	regexp.MustCompile(``), regexp.MustCompile(`^(fsm/metadata/|fsm/catalog/catalog.go|transport/namesrv/kv.go)`),
	"only fsm/metadata knows the texts of the KV table: add a typed method there",
}}

func TestReservedNames(t *testing.T) {
	root := os.DirFS(filepath.Join("..", ".."))
	err := fs.WalkDir(root, ".", func(file string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(file, ".go") || strings.HasSuffix(file, "_test.go") {
			return err
		}
		text, err := fs.ReadFile(root, file)
		for _, r := range reserved {
			if r.in.MatchString(file) && !r.except.MatchString(file) {
				for _, name := range r.names.FindAll(text, -1) {
					t.Errorf("%s names %s, but %s", file, name, r.instead)
				}
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
