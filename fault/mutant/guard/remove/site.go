package main

import (
	"cmp"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/weirmq/weir/fault/mutant/guard"
)

// site is a guard in the source.
type site struct {
	// name is DIRECTORY:FUNCTION:LABEL, and an ordinal if the function has the label more than once.
	name  string
	label string // the callee, or the word in the directive
	class guard.Class
	stays string

	file       string
	line       int
	start, end int    // the byte offsets of the expression that the switch encloses
	function   string // of package switches
	argument   string // that follows the expression, if any
}

var (
	syncs    = regexp.MustCompile(`^(Sync|SyncDir|SyncUntil|CatchUp)$`)
	releases = regexp.MustCompile(`^([rR]elease|giveBack|recycle|unpin|letGo|freeIfUnused)([A-Z]\w*)?$`)
)

// directive is a comment of the form //guard:VERB WORD…, which applies to the statement below it.
type directive struct {
	verb  string
	words []string
	line  int
}

// finder collects the guards of one file.
type finder struct {
	name       string
	fset       *token.FileSet
	directives map[int][]directive // by the line of their statement, until that is found
	sites      []*site             // of the current function
	errs       []error
}

func findSites(name, text string) (sites []*site, _ error) {
	f := &finder{name: name, fset: token.NewFileSet(), directives: map[int][]directive{}}
	file, err := parser.ParseFile(f.fset, name, text, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	f.readDirectives(file)
	for _, decl := range file.Decls {
		if fn, ok := decl.(*ast.FuncDecl); ok && fn.Body != nil {
			sites = append(sites, f.findIn(fn)...)
		}
	}
	for _, unused := range f.directives {
		f.fail(unused[0], "no statement begins below it")
	}
	return sites, errors.Join(f.errs...)
}

func (f *finder) line(pos token.Pos) int { return f.fset.Position(pos).Line }

func (f *finder) fail(d directive, format string, args ...any) {
	reason := fmt.Sprintf(format, args...)
	f.errs = append(f.errs, fmt.Errorf("%s:%d: misplaced guard directive: %s", f.name, d.line, reason))
}

func (f *finder) readDirectives(file *ast.File) {
	for _, group := range file.Comments {
		below := f.line(group.End()) + 1
		for _, comment := range group.List {
			text, found := strings.CutPrefix(comment.Text, guard.DirectivePrefix)
			if found {
				verb, words, _ := strings.Cut(text, " ")
				f.directives[below] = append(f.directives[below], directive{verb, strings.Fields(words), f.line(comment.Pos())})
			}
		}
	}
}

// findIn returns the guards of a function, in the order of the source.
func (f *finder) findIn(fn *ast.FuncDecl) []*site {
	f.sites = nil
	for node := range ast.Preorder(fn.Body) {
		f.applyRules(node)
	}
	for node := range ast.Preorder(fn.Body) {
		if statement, ok := node.(ast.Stmt); ok {
			f.applyDirectives(statement)
		}
	}
	slices.SortStableFunc(f.sites, func(a, b *site) int { return cmp.Compare(a.start, b.start) })
	uses := map[string]int{}
	for _, s := range f.sites {
		uses[s.label]++
		s.name = fmt.Sprintf("%s:%s:%s", path.Dir(f.name), functionName(fn), s.label)
		if uses[s.label] > 1 {
			s.name += fmt.Sprint(":", uses[s.label])
		}
	}
	return f.sites
}

// functionName returns Function or Type.Method.
func functionName(fn *ast.FuncDecl) string {
	if fn.Recv == nil {
		return fn.Name.Name
	}
	receiver, _, _ := strings.Cut(types.ExprString(fn.Recv.List[0].Type), "[")
	return strings.TrimPrefix(receiver, "*") + "." + fn.Name.Name
}

func (f *finder) add(class guard.Class, label, function string, enclosed ast.Expr) *site {
	start := f.fset.Position(enclosed.Pos())
	s := &site{
		label: label, class: class, file: f.name, line: start.Line,
		start: start.Offset, end: f.fset.Position(enclosed.End()).Offset, function: function,
	}
	f.sites = append(f.sites, s)
	return s
}

// applyRules finds syncs, conditional writes and releases by the name of the callee.
func (f *finder) applyRules(node ast.Node) {
	switch n := node.(type) {
	case *ast.ExprStmt:
		if call, ok := n.X.(*ast.CallExpr); ok {
			f.addRelease(call)
		}
	case *ast.DeferStmt:
		f.addRelease(n.Call)
	case *ast.CallExpr:
		method, ok := n.Fun.(*ast.SelectorExpr)
		switch {
		case !ok:
		case syncs.MatchString(method.Sel.Name):
			f.add(guard.Sync, method.Sel.Name, "Call", method)
		case method.Sel.Name == "PutIfAbsent":
			s := f.add(guard.Sync, method.Sel.Name, "Conditional", method)
			s.argument = ", " + types.ExprString(method.X) + ".Put"
		}
	}
}

func (f *finder) addRelease(call *ast.CallExpr) {
	callee := types.ExprString(call.Fun)
	callee = callee[strings.LastIndex(callee, ".")+1:]
	if releases.MatchString(callee) && path.Dir(f.name) != metadataDir {
		f.add(guard.Release, callee, "Call", call.Fun)
	}
}

func (f *finder) applyDirectives(statement ast.Stmt) {
	line := f.line(statement.Pos())
	for _, d := range f.directives[line] {
		switch {
		case d.verb == "refuse" && len(d.words) > 0:
			f.mark(d, statement, "Refuse")
		case d.verb == "admit" && len(d.words) > 0:
			f.mark(d, statement, "Admit")
		case d.verb == "stays" && len(d.words) > 1:
			f.explain(d, statement)
		default:
			f.fail(d, "write refuse WORD…, admit WORD… or stays WORD REASON")
		}
	}
	delete(f.directives, line)
}

// mark makes a guard, for each word of d, of the statement's last operand that has the word as an identifier.
func (f *finder) mark(d directive, statement ast.Stmt, function string) {
	candidates := operands(statement)
	slices.Reverse(candidates)
	for _, word := range d.words {
		i := slices.IndexFunc(candidates, func(operand ast.Expr) bool { return mentions(operand, word) })
		if i < 0 {
			f.fail(d, "no operand of the statement below has the identifier %s", word)
			continue
		}
		f.add(guard.Ownership, word, function, candidates[i])
		candidates = slices.Delete(candidates, i, i+1)
	}
}

// explain records why a guard of the statement stays.
func (f *finder) explain(d directive, statement ast.Stmt) {
	start, end := f.fset.Position(statement.Pos()).Offset, f.fset.Position(statement.End()).Offset
	for _, s := range f.sites {
		if s.label == d.words[0] && start <= s.start && s.end <= end {
			s.stays = strings.Join(d.words[1:], " ")
			return
		}
	}
	f.fail(d, "the statement below has no guard %s", d.words[0])
}

// operands returns the values that a statement tests, assigns or returns, split at && and ||.
func operands(node ast.Node) (list []ast.Expr) {
	var parts []ast.Expr
	switch n := node.(type) {
	case *ast.IfStmt:
		return append(operands(n.Init), operands(n.Cond)...)
	case *ast.CaseClause:
		parts = n.List
	case *ast.ReturnStmt:
		parts = n.Results
	case *ast.AssignStmt:
		parts = n.Rhs
	case *ast.ParenExpr:
		return operands(n.X)
	case *ast.BinaryExpr:
		if n.Op != token.LAND && n.Op != token.LOR {
			return []ast.Expr{n}
		}
		parts = []ast.Expr{n.X, n.Y}
	case ast.Expr:
		return []ast.Expr{n}
	}
	for _, part := range parts {
		list = append(list, operands(part)...)
	}
	return list
}

func mentions(operand ast.Expr, word string) bool {
	for node := range ast.Preorder(operand) {
		if identifier, ok := node.(*ast.Ident); ok && identifier.Name == word {
			return true
		}
	}
	return false
}
