package main

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"slices"
	"strings"
)

// site is one possible mutation. Start, End and Operator are byte offsets in File.
type site struct {
	File, Function string
	Line           int
	Change         string // negate, delete, or a key of swaps
	Source         string
	Repeat         int // earlier sites in the function with the same change and source
	Start, End     int
	Operator       int
}

const (
	negate = "negate"
	remove = "delete"
)

// swaps gives each binary operator its replacement and the function of package schema that switches between them.
var swaps = map[string]struct{ to, function string }{
	"<": {"<=", "Less"}, "<=": {"<", "LessEqual"}, ">": {">=", "Greater"}, ">=": {">", "GreaterEqual"},
	"&&": {"||", "And"}, "||": {"&&", "Or"}, "+": {"-", "Add"}, "-": {"+", "Subtract"},
}

// draw returns a uniform sample of n sites. It ranks them by a hash that leaves out their position, so a seed draws
// nearly the same sample after unrelated changes to the code.
func draw(sites []site, seed uint64, n int) []site {
	rank := func(s site) []byte {
		sum := sha256.Sum256(fmt.Appendf(nil, "%d %q %q %q %q %d",
			seed, s.File, s.Function, s.Change, s.Source, s.Repeat))
		return sum[:]
	}
	ranked := slices.SortedFunc(slices.Values(sites), func(a, b site) int { return bytes.Compare(rank(a), rank(b)) })
	return ranked[:min(n, len(ranked))]
}

// siteFinder collects the sites of one type-checked file.
type siteFinder struct {
	fset     *token.FileSet
	info     *types.Info
	text     []byte
	function string
	sites    []site
}

func findSites(fset *token.FileSet, info *types.Info, file *ast.File, text []byte) []site {
	if ast.IsGenerated(file) {
		return nil
	}
	f := siteFinder{fset: fset, info: info, text: text}
	for _, decl := range file.Decls {
		if fn, ok := decl.(*ast.FuncDecl); ok && fn.Body != nil {
			f.function = fn.Name.Name
			ast.Inspect(fn.Body, f.visit)
		}
	}
	return f.sites
}

func (f *siteFinder) visit(node ast.Node) bool {
	switch n := node.(type) {
	case *ast.CallExpr:
		return !f.isInstrumentation(n)
	case *ast.IfStmt:
		f.add(negate, n.Cond, token.NoPos)
	case *ast.BlockStmt:
		f.addDeletions(n.List)
	case *ast.CaseClause:
		f.addDeletions(n.Body)
	case *ast.BinaryExpr:
		result := f.info.Types[n]
		basic, ok := result.Type.Underlying().(*types.Basic)
		_, swappable := swaps[n.Op.String()]
		if swappable && ok && basic.Info()&types.IsString == 0 && result.Value == nil {
			f.add(n.Op.String(), n, n.OpPos)
		}
	}
	return true
}

func (f *siteFinder) addDeletions(statements []ast.Stmt) {
	for _, statement := range statements {
		deletable := false
		switch s := statement.(type) {
		case *ast.IncDecStmt:
			deletable = true
		case *ast.AssignStmt:
			deletable = s.Tok != token.DEFINE
		case *ast.ExprStmt:
			call, ok := s.X.(*ast.CallExpr)
			// A function may not compile without its final panic.
			deletable = ok && !f.isInstrumentation(call) && types.ExprString(call.Fun) != "panic"
		}
		if deletable {
			f.add(remove, statement, token.NoPos)
		}
	}
}

// isInstrumentation reports a call of an assertion or a coverage mark. These are part of the tests.
func (f *siteFinder) isInstrumentation(call *ast.CallExpr) bool {
	selector, ok := call.Fun.(*ast.SelectorExpr)
	if !ok {
		return false
	}
	callee := f.info.Uses[selector.Sel]
	return callee != nil && callee.Pkg() != nil && slices.Contains([]string{"invariant", "probe"}, callee.Pkg().Name())
}

func (f *siteFinder) add(change string, node ast.Node, operator token.Pos) {
	start, end := f.fset.Position(node.Pos()), f.fset.Position(node.End())
	s := site{
		File: start.Filename, Function: f.function, Line: start.Line, Change: change,
		Source: strings.Join(strings.Fields(string(f.text[start.Offset:end.Offset])), " "),
		Start:  start.Offset, End: end.Offset, Operator: f.fset.Position(operator).Offset,
	}
	for _, earlier := range f.sites {
		if earlier.Function == s.Function && earlier.Change == s.Change && earlier.Source == s.Source {
			s.Repeat++
		}
	}
	f.sites = append(f.sites, s)
}
