// Package layout has only tests. They check the structure of the repository, such as which package may import which.
package layout

import (
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const module = "raftmq"

// owners of third-party modules: only these packages import them.
var owners = map[string][]string{
	"github.com/edsrzf/mmap-go":        {"commitlog/mappedfile"},
	"github.com/hashicorp/memberlist":  {"membership"},
	"github.com/hashicorp/raft-boltdb": {"fsm/raftlog"},
	"github.com/hashicorp/raft-wal":    {"fsm/raftlog"},
	// cmd/raftmq opens the file snapshot store, transport/operator reads it for backups
	"github.com/hashicorp/raft": {"fsm", "fsm/raftnode", "transport/raftstream", "transport/operator",
		"cmd/raftmq"},
	"github.com/apache/rocketmq-client-":  {"jepsen", "scripts/peers"},
	"github.com/apache/rocketmq-clients/": {"jepsen", "scripts/peers", "transport/grpc"},
	"google.golang.org/":                  {"jepsen", "scripts/peers", "transport/grpc"},
	"golang.org/x/sys": {"commitlog/platform", "cmd/raftmq", "jepsen", "scripts/testkit",
		"scripts/peers"},
	"github.com/minio/":      {"fsm/objects/bucket", "jepsen"},
	"github.com/chromedp/":   {"jepsen"},
	"github.com/prometheus/": {"transport/metrics"},
	"github.com/spf13/":      {"cmd/raftmq", "jepsen/cmd/chaos", "scripts/peers"},
	"go.yaml.in/yaml": {"transport/keys", "cmd/raftmq/cli", "cmd/raftmq/setting", "cmd/raftmq/accesstool",
		"cmd/raftmq/applytool", "transport/auth/plainacl", "fsm/objects/bucket"},
}

func TestImports(t *testing.T) {
	root := filepath.Join("..", "..")
	files := 0
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		rel, err := filepath.Rel(root, path)
		if err != nil {
			return err
		}
		if d.IsDir() && rel != "." && (strings.HasPrefix(d.Name(), ".") || d.Name() == "testdata") {
			return filepath.SkipDir
		}
		if d.IsDir() || !strings.HasSuffix(rel, ".go") || strings.HasSuffix(rel, "_test.go") {
			return nil
		}
		files++
		pkg := filepath.ToSlash(filepath.Dir(rel))
		f, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ImportsOnly)
		if err != nil {
			return err
		}
		for _, imp := range f.Imports {
			name, err := strconv.Unquote(imp.Path.Value)
			if err != nil {
				return err
			}
			checkImport(t, rel, pkg, name)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if files < 20 {
		t.Fatalf("only %d files were looked at", files)
	}
}

func checkImport(t *testing.T, file, pkg, imported string) {
	t.Helper()
	if inner, ok := strings.CutPrefix(imported, module+"/"); ok {
		if reason := objection(pkg, inner); reason != "" {
			t.Errorf("%s: %s may not import %s: %s", file, pkg, inner, reason)
		}
		return
	}
	var owned string // the longest prefix that has owners
	for prefix := range owners {
		if strings.HasPrefix(imported, prefix) && len(prefix) > len(owned) {
			owned = prefix
		}
	}
	if owned != "" && !slices.ContainsFunc(owners[owned], func(o string) bool {
		return pkg == o || strings.HasPrefix(pkg, o+"/")
	}) {
		t.Errorf("%s: only %v may import %s", file, owners[owned], imported)
	}
}
