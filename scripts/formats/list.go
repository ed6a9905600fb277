package main

import (
	"crypto/sha256"
	"fmt"
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
)

// folders hold the code that writes to the disk or to other nodes.
var folders = []string{"commitlog", "fsm", "membership", "transport/raftstream"}

// reportsOnly reads stores; its constants and JSON describe what it found.
const reportsOnly = "commitlog/inspect"

// formatConstant matches the names of constants that are part of a format: versions, magic numbers, kinds of commands,
// feature levels and the fields of gossip.
var formatConstant = regexp.MustCompile(`(Version|Format|Magic)$|^(Kind|Level|tag|section)[A-Z]|^Newest$`)

// list returns one line for each thing in the source that states a format: a constant, the keys of a JSON object, or
// a golden file.
func list(root string) ([]string, error) {
	var lines []string
	for _, folder := range folders {
		err := fs.WalkDir(os.DirFS(root), folder, func(path string, d fs.DirEntry, err error) error {
			if path == reportsOnly {
				return fs.SkipDir
			}
			if err != nil || d.IsDir() {
				return err
			}
			found, err := listFile(filepath.Join(root, path))
			for _, line := range found {
				lines = append(lines, filepath.ToSlash(filepath.Dir(path))+" "+line)
			}
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	slices.Sort(lines)
	return lines, nil
}

func listFile(path string) ([]string, error) {
	dir, name := filepath.Split(path)
	if filepath.Ext(name) == ".golden" {
		content, err := os.ReadFile(path)
		return []string{fmt.Sprintf("%s = %.8x", name, sha256.Sum256(content))}, err
	}
	if filepath.Ext(name) != ".go" || strings.HasSuffix(name, "_test.go") {
		return nil, nil
	}
	linux := build.Default
	linux.GOOS, linux.GOARCH = "linux", "amd64"
	if built, err := linux.MatchFile(dir, name); !built {
		return nil, err
	}
	file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	var lines []string
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.GenDecl:
			if n.Tok == token.CONST {
				lines = append(lines, constants(n)...)
			}
		case *ast.TypeSpec:
			if keys := jsonKeys(n); len(keys) > 0 {
				lines = append(lines, n.Name.Name+" = {"+strings.Join(keys, ", ")+"}")
			}
		}
		return true
	})
	return lines, nil
}

func constants(group *ast.GenDecl) []string {
	var lines []string
	var values []ast.Expr // a constant without a value repeats the one before it
	for position, spec := range group.Specs {
		spec := spec.(*ast.ValueSpec)
		if len(spec.Values) > 0 {
			values = spec.Values
		}
		for i, name := range spec.Names {
			if formatConstant.MatchString(name.Name) && i < len(values) {
				value := strings.ReplaceAll(types.ExprString(values[i]), "iota", fmt.Sprint(position))
				lines = append(lines, name.Name+" = "+value)
			}
		}
	}
	return lines
}

// jsonKeys returns the keys of a struct's tagged fields with their types.
func jsonKeys(t *ast.TypeSpec) []string {
	var keys []string
	ast.Inspect(t.Type, func(n ast.Node) bool {
		if f, ok := n.(*ast.Field); ok && f.Tag != nil {
			key, _, _ := strings.Cut(reflect.StructTag(strings.Trim(f.Tag.Value, "`")).Get("json"), ",")
			if key != "" && key != "-" {
				keys = append(keys, key+" "+types.ExprString(f.Type))
			}
		}
		return true
	})
	slices.Sort(keys)
	return keys
}
