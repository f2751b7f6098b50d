package report

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/sim/spec"
)

// rulesOf returns, for each promise, the lines of every method of the specification that reports its violation.
func rulesOf(t *testing.T) map[spec.Promise][]string {
	t.Helper()
	files, err := filepath.Glob("../../spec/*.go")
	require.NoError(t, err)
	rules := map[spec.Promise][]string{}
	for _, path := range slices.DeleteFunc(files, func(path string) bool { return strings.HasSuffix(path, "_test.go") }) {
		positions := token.NewFileSet()
		file, err := parser.ParseFile(positions, path, nil, parser.ParseComments)
		require.NoError(t, err)
		for _, declaration := range file.Decls {
			method, isFunction := declaration.(*ast.FuncDecl)
			if !isFunction || method.Doc == nil {
				continue
			}
			lines := fmt.Sprintf("%s:%d-%d", filepath.Base(path), positions.Position(method.Doc.Pos()).Line,
				positions.Position(method.End()).Line)
			ast.Inspect(method, func(node ast.Node) bool {
				if call, isCall := node.(*ast.CallExpr); isCall && fmt.Sprint(call.Fun) == "violation" {
					name := spec.Promise(fmt.Sprint(call.Args[0]))
					rules[name] = append(rules[name], lines)
				}
				return true
			})
		}
	}
	return rules
}

func TestEveryPromiseLinksToARuleThatJudgesIt(t *testing.T) {
	rules := rulesOf(t)
	require.Len(t, promises, len(rules))
	guarantees, err := os.ReadFile("../../../docs/guarantees.md")
	require.NoError(t, err)
	for _, p := range promises {
		require.Contains(t, rules[p.Name], p.Lines(), "the lines of %s have changed: correct promises.go", p.Name)
		row := fmt.Sprintf("| [%s](../%s) | %s |\n", p.Name, p.Path(), p.Text)
		require.True(t, strings.Contains(string(guarantees), row), "docs/guarantees.md lacks the row %s", row)
	}
}

func TestWhatTheSpecificationLacksIsJudgedByCheckersOfClaims(t *testing.T) {
	var checkers []string
	for _, c := range claims {
		checkers = append(checkers, c.Checkers...)
	}
	for _, b := range beyondPromises {
		require.Subset(t, checkers, b.checkers, b.what)
	}
}
