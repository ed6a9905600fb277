package layout

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// readersOfQueues serve consumers and tools. They get messages only from fsm/queues, which hides what has expired and
// tells a deleted message from a message that cannot be read now.
var readersOfQueues = slices.Concat(frontEnds,
	packages{"fsm/pop", "transport/consumergroups", "transport/operator/resources", "transport/usage"})

// waysToMessages are the types with which a package could read messages past fsm/queues: the store itself, and the
// interface that fsm/queues has of it.
var waysToMessages = []string{"store.Store", "queues.Source"}

// readsOfStore are the store's methods that read or search messages. A package's own interface must not have them.
var readsOfStore = []string{"Get", "RecordAt", "Query", "Candidates", "StoreTimeAt", "OffsetByTime", "LastOffsetByTime",
	"OffsetAtPosition", "PositionAt", "NextMessage", "ReadLog", "LogBytes"}

// waysToStore returns the names in a source file through which it could read messages from the store.
func waysToStore(t *testing.T, path string, source any) (found []string) {
	file, err := parser.ParseFile(token.NewFileSet(), path, source, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	for node := range ast.Preorder(file) {
		switch n := node.(type) {
		case *ast.SelectorExpr:
			if pkg, ok := n.X.(*ast.Ident); ok && slices.Contains(waysToMessages, pkg.Name+"."+n.Sel.Name) {
				found = append(found, pkg.Name+"."+n.Sel.Name)
			}
		case *ast.InterfaceType:
			for _, method := range n.Methods.List {
				if len(method.Names) == 1 && slices.Contains(readsOfStore, method.Names[0].Name) {
					found = append(found, method.Names[0].Name)
				}
			}
		}
	}
	return found
}

func TestFrontEndsAndPopReadOnlyThroughQueues(t *testing.T) {
	for _, pkg := range readersOfQueues {
		paths, err := filepath.Glob(filepath.Join("..", "..", pkg, "*.go"))
		if len(paths) == 0 {
			t.Errorf("%s has no source: %v", pkg, err)
		}
		for _, path := range paths {
			if found := waysToStore(t, path, nil); len(found) > 0 && !strings.HasSuffix(path, "_test.go") {
				t.Errorf("%s can read the store with %v: use fsm/queues", path, found)
			}
		}
	}
}

func TestAWayToTheStoreIsFound(t *testing.T) {
	for _, declaration := range []string{"var s *store.Store", "type log interface{ RecordAt(int64) }"} {
		if len(waysToStore(t, "planted.go", "package p\n"+declaration)) == 0 {
			t.Errorf("%q is allowed", declaration)
		}
	}
}
