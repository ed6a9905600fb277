package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"strings"
)

// A mutation replaces the bytes from start to end of a source file.
type mutation struct {
	path        string
	line        int
	kind        string
	start, end  int
	replacement string
}

func (m mutation) applyTo(source []byte) []byte {
	return []byte(string(source[:m.start]) + m.replacement + string(source[m.end:]))
}

var (
	wrongOperators = map[token.Token]token.Token{
		token.LSS: token.LEQ, token.LEQ: token.LSS, token.GTR: token.GEQ, token.GEQ: token.GTR,
		token.ADD: token.SUB, token.SUB: token.ADD, token.LAND: token.LOR, token.LOR: token.LAND,
	}
	wrongFunctions = map[string]string{"min": "max", "max": "min"}
	wrongBranches  = map[token.Token]token.Token{token.CONTINUE: token.BREAK}
)

// mutationsOf lists all mutations of the functions in a source file.
func mutationsOf(path string, source []byte) ([]mutation, error) {
	f := finder{path: path, source: source, set: token.NewFileSet()}
	file, err := parser.ParseFile(f.set, path, source, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	for _, declaration := range file.Decls {
		if function, ok := declaration.(*ast.FuncDecl); ok && function.Body != nil {
			ast.Inspect(function.Body, f.visit)
		}
	}
	return f.found, nil
}

type finder struct {
	path   string
	source []byte
	set    *token.FileSet
	found  []mutation
}

func (f *finder) visit(node ast.Node) bool {
	switch node := node.(type) {
	case *ast.CallExpr:
		if name, ok := node.Fun.(*ast.Ident); ok && wrongFunctions[name.Name] != "" {
			f.add("wrong bound", name.Pos(), name.End(), wrongFunctions[name.Name])
		}
		return !f.makesText(node)
	case *ast.BinaryExpr:
		if wrong, ok := wrongOperators[node.Op]; ok {
			f.add("wrong operator", node.OpPos, node.OpPos+token.Pos(len(node.Op.String())), wrong.String())
		}
	case *ast.BranchStmt:
		if wrong, ok := wrongBranches[node.Tok]; ok && node.Label == nil {
			f.add("loop ends early", node.Pos(), node.End(), wrong.String())
		}
	case *ast.IfStmt:
		// Most of these conditions only pass on an error. They would fill the draw with bugs of one kind.
		if condition := f.text(node.Cond); condition != "err != nil" {
			f.add("forgotten case", node.Cond.Pos(), node.Cond.End(), "false && ("+condition+")")
		}
	case *ast.BlockStmt:
		f.forget(node.List)
	case *ast.CaseClause:
		f.forget(node.Body)
	case *ast.CommClause:
		f.forget(node.Body)
	}
	return true
}

// forget adds a mutation for each statement that can be left out. The statement stays in a dead branch, so that the
// variables that it uses still compile.
func (f *finder) forget(statements []ast.Stmt) {
	for _, statement := range statements {
		if f.hasOnlyEffects(statement) {
			f.add("forgotten statement", statement.Pos(), statement.End(), "if false { "+f.text(statement)+" }")
		}
	}
}

func (f *finder) hasOnlyEffects(statement ast.Stmt) bool {
	switch statement := statement.(type) {
	case *ast.AssignStmt:
		return statement.Tok != token.DEFINE
	case *ast.IncDecStmt:
		return true
	case *ast.ExprStmt:
		// Without Lock or Unlock, the first test would crash or hang, which says nothing about the tests.
		call, ok := statement.X.(*ast.CallExpr)
		return ok && !f.makesText(call) && !strings.HasSuffix(strings.ToLower(f.text(call)), "lock()")
	}
	return false
}

// makesText reports whether a call writes to the log, or words an error.
func (f *finder) makesText(call *ast.CallExpr) bool {
	name := strings.ToLower(f.text(call.Fun))
	return strings.Contains(name, "logger.") || name == "fmt.errorf" || name == "errors.new" || name == "panic"
}

func (f *finder) offset(position token.Pos) int { return f.set.Position(position).Offset }

func (f *finder) text(node ast.Node) string {
	return string(f.source[f.offset(node.Pos()):f.offset(node.End())])
}

func (f *finder) add(kind string, start, end token.Pos, replacement string) {
	f.found = append(f.found, mutation{
		path:        f.path,
		line:        f.set.Position(start).Line,
		kind:        kind,
		start:       f.offset(start),
		end:         f.offset(end),
		replacement: replacement,
	})
}
