package layout

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const maxColumns = 120 // a tab counts as 4

// goFiles calls look for every Go file of the repository, generated ones and test data aside.
func goFiles(t *testing.T, look func(path string, src []byte, set *token.FileSet, file *ast.File)) {
	t.Helper()
	root := filepath.Join("..", "..")
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && path != root && (strings.HasPrefix(d.Name(), ".") || d.Name() == "testdata"):
			return filepath.SkipDir
		case d.IsDir() || !strings.HasSuffix(path, ".go"):
			return nil
		}
		src, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		set := token.NewFileSet()
		file, err := parser.ParseFile(set, path, src, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil || ast.IsGenerated(file) {
			return err
		}
		look(strings.TrimPrefix(path, root+"/"), src, set, file)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// literal is a string in a line, or the part of a raw one that begins there.
var literal = regexp.MustCompile("\"(\\\\.|[^\"\\\\])*\"|`[^`]*(`|$)")

func columns(line string) int { return len([]rune(line)) + 3*strings.Count(line, "\t") }

// TestLineLength: a line has at most 120 columns. In tests the strings in it don't count: captured
// frames and JSON are read better in one piece.
func TestLineLength(t *testing.T) {
	goFiles(t, func(path string, src []byte, _ *token.FileSet, _ *ast.File) {
		for i, line := range strings.Split(string(src), "\n") {
			if columns(line) <= maxColumns {
				continue
			}
			if strings.HasSuffix(path, "_test.go") && columns(literal.ReplaceAllString(line, "")) <= maxColumns/2 {
				continue
			}
			t.Errorf("%s:%d: %d columns, at most %d", path, i+1, columns(line), maxColumns)
		}
	})
}

// TestFieldsOfLiterals: a struct literal that does not fit on one line has one field a line.
func TestFieldsOfLiterals(t *testing.T) {
	goFiles(t, func(path string, _ []byte, set *token.FileSet, file *ast.File) {
		if strings.HasSuffix(path, "_test.go") {
			return
		}
		line := func(p token.Pos) int { return set.Position(p).Line }
		ast.Inspect(file, func(n ast.Node) bool {
			l, ok := n.(*ast.CompositeLit)
			if !ok || l.Type == nil || line(l.Lbrace) == line(l.Rbrace) {
				return true
			}
			if _, isMap := l.Type.(*ast.MapType); isMap {
				return true
			}
			for i := 1; i < len(l.Elts); i++ {
				_, keyed := l.Elts[i].(*ast.KeyValueExpr)
				if keyed && line(l.Elts[i].Pos()) == line(l.Elts[i-1].End()) {
					t.Errorf("%s:%d: two fields on one line of a literal of several lines", path, line(l.Elts[i].Pos()))
				}
			}
			return true
		})
	})
}
