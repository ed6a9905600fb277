// Command typecheck finds what would not compile for the GOOS and GOARCH of its environment. It takes the arguments of
// go list. It generates no code and skips the function bodies of other modules, so it needs seconds where a cross build
// with a cold cache needs minutes.
package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// listed is a package as go list describes it. One that is compiled for a test has "[TEST]" after its path.
type listed struct {
	ImportPath, Dir string
	GoFiles         []string
	ImportMap       map[string]string
}

type importer func(path string) (*types.Package, error)

func (f importer) Import(path string) (*types.Package, error) { return f(path) }

type checker struct {
	set      *token.FileSet
	packages map[string]*types.Package
	failed   bool
}

func main() {
	log.SetFlags(0)
	list := exec.Command("go", append([]string{"list", "-deps", "-json=ImportPath,Dir,GoFiles,ImportMap"},
		os.Args[1:]...)...)
	list.Stderr = os.Stderr
	out, err := list.Output()
	if err != nil {
		log.Fatal("go list: ", err)
	}
	c := checker{set: token.NewFileSet(), packages: map[string]*types.Package{"unsafe": types.Unsafe}}
	for d := json.NewDecoder(bytes.NewReader(out)); d.More(); { // each package comes after those that it imports
		var p listed
		if err := d.Decode(&p); err != nil {
			log.Fatal(err)
		}
		if p.ImportPath != "unsafe" && !strings.HasSuffix(p.ImportPath, ".test") {
			c.check(p)
		}
	}
	if c.failed {
		os.Exit(1)
	}
}

func (c *checker) check(p listed) {
	var files []*ast.File
	for _, name := range p.GoFiles {
		file, err := parser.ParseFile(c.set, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			log.Fatal(err)
		}
		files = append(files, file)
	}
	config := types.Config{
		IgnoreFuncBodies: !strings.HasPrefix(p.ImportPath, "raftmq/"),
		Importer: importer(func(path string) (*types.Package, error) {
			if mapped, ok := p.ImportMap[path]; ok {
				path = mapped
			}
			if found := c.packages[path]; found != nil {
				return found, nil
			}
			return nil, fmt.Errorf("go list did not name %s", path)
		}),
		Error: func(err error) {
			log.Print(err)
			c.failed = true
		},
	}
	path, _, _ := strings.Cut(p.ImportPath, " ")
	c.packages[p.ImportPath], _ = config.Check(path, c.set, files, nil) // Error has reported them
}
