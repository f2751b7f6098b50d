package callsite

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Functions take a Site as a parameter, which the compiler checks. These types have it as a field.
var typesWithSite = []string{"forward.Publication", "forward.Request", "Publication", "Request"}

func TestEveryCallHasASiteAndEverySiteACall(t *testing.T) {
	files, used := token.NewFileSet(), map[string]bool{}
	require.NoError(t, filepath.WalkDir("../../broker", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		file, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		for node := range ast.Preorder(file) {
			if name, ok := node.(*ast.SelectorExpr); ok && types.ExprString(name.X) == "callsite" {
				used[name.Sel.Name] = true
			}
			if literal, ok := node.(*ast.CompositeLit); ok && lacksSite(file.Name.Name, literal) {
				t.Errorf("%s: set Site, so that the simulator can fail this call", files.Position(literal.Pos()))
			}
		}
		return nil
	}))
	table, err := parser.ParseFile(files, "sites.go", nil, parser.SkipObjectResolution)
	require.NoError(t, err)
	for node := range ast.Preorder(table) {
		if site, ok := node.(*ast.ValueSpec); ok && len(site.Values) > 0 && !used[site.Names[0].Name] {
			t.Errorf("no call has the site %s", site.Names[0].Name)
		}
	}
	require.Len(t, slices.Compact(slices.Sorted(slices.Values(All()))), len(All()), "two sites have one name")
}

func lacksSite(pkg string, literal *ast.CompositeLit) bool {
	if literal.Type == nil {
		return false
	}
	name := types.ExprString(literal.Type)
	if !slices.Contains(typesWithSite, name) || pkg != "forward" && !strings.Contains(name, ".") {
		return false
	}
	return !slices.ContainsFunc(literal.Elts, func(e ast.Expr) bool {
		field, ok := e.(*ast.KeyValueExpr)
		return ok && types.ExprString(field.Key) == "Site"
	})
}
