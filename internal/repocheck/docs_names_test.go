package repocheck

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var (
	fencedBlock = regexp.MustCompile("(?s)```.*?```")
	codeSpan    = regexp.MustCompile("`([^`]+)`")
	goName      = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9]*(\.[A-Za-z][A-Za-z0-9]*)*$`)
	// A source path is the name of a Go file, or a lowercase path with several parts.
	sourcePath = regexp.MustCompile(`^([a-z0-9_]+/)*[a-z0-9_]+(\.go|/[a-z0-9_]+)$`)
)

// The pages that lead a reader into the code must follow it when a function is renamed or a file moves.
func TestCitedGoNamesExist(t *testing.T) {
	known := citableNames{}
	for _, p := range loadTree(t).packages {
		for _, f := range p.files {
			known.addFile(f.path, f.ast)
		}
	}
	for page, otherWords := range map[string][]string{
		"docs/design.md":  {"ada", "tea", "orders", "go", "select"},
		"CONTRIBUTING.md": {"go", "dist", "appVersion", "vVERSION", "tsc"},
	} {
		text, err := os.ReadFile(page)
		require.NoError(t, err)
		require.Subset(t, otherWords, known.missingFrom(string(text)),
			"%s cites a name or path that does not exist; if it is not Go, list it in this test", page)
	}
}

func TestStaleGoNamesAreFound(t *testing.T) {
	const source = `package ring
		type Log struct{ Size int }
		type Syncer interface{ Sync() }
		func (l *Log) commit() { var local int }
		func Open() {}`
	file, err := parser.ParseFile(token.NewFileSet(), "", source, 0)
	require.NoError(t, err)
	known := citableNames{}
	known.addFile("store/ring/log.go", file)

	for _, valid := range []string{
		"ring", "Open", "ring.Open", "commit", "Log.commit", "ring.Log.Size", "Syncer.Sync",
		"log.go", "store/ring", "store/ring/log.go", "weir server", "--wal", "RELEASES",
	} {
		require.Empty(t, known.missingFrom("`"+valid+"`"))
	}
	for _, stale := range []string{"Close", "local", "Log.Sync", "store.Open", "ring.go", "store/log.go", "store/gone"} {
		require.Equal(t, []string{stale}, known.missingFrom("```\n`inBlock`\n```\n`"+stale+"`"))
	}
}

// citableNames holds every way to cite a declaration, a Go file or its folder. For the method wal.Log.sync, it also
// holds Log.sync and sync.
type citableNames map[string]bool

// missingFrom returns the code spans of a page that look like Go names or source paths, and name nothing.
func (c citableNames) missingFrom(page string) (missing []string) {
	for _, m := range codeSpan.FindAllStringSubmatch(fencedBlock.ReplaceAllString(page, ""), -1) {
		cited := m[1]
		// A word in capitals is a variable of make or of the environment.
		isName := goName.MatchString(cited) && cited != strings.ToUpper(cited)
		if c[cited] || !isName && !sourcePath.MatchString(cited) {
			continue
		}
		// The parsed tree lacks nested modules and folders without Go files.
		if _, err := os.Stat(cited); err != nil {
			missing = append(missing, cited)
		}
	}
	return missing
}

func (c citableNames) addFile(name string, file *ast.File) {
	c.addSuffixes("/", strings.Split(name, "/")...)
	c.addSuffixes("/", strings.Split(path.Dir(name), "/")...)
	pkg := file.Name.Name
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.File, *ast.GenDecl:
			return true
		case *ast.FuncDecl:
			if n.Recv == nil {
				c.addSuffixes(".", pkg, n.Name.Name)
			} else {
				c.addSuffixes(".", pkg, receiverTypeName(n), n.Name.Name)
			}
		case *ast.ValueSpec:
			for _, value := range n.Names {
				c.addSuffixes(".", pkg, value.Name)
			}
		case *ast.TypeSpec:
			c.addSuffixes(".", pkg, n.Name.Name)
			for _, member := range membersOf(n) {
				for _, ident := range member.Names {
					c.addSuffixes(".", pkg, n.Name.Name, ident.Name)
				}
			}
		}
		return false
	})
}

func (c citableNames) addSuffixes(separator string, parts ...string) {
	for i := range parts {
		c[strings.Join(parts[i:], separator)] = true
	}
}

// receiverTypeName returns Queue for a method of *Queue[T].
func receiverTypeName(method *ast.FuncDecl) string {
	for n := range ast.Preorder(method.Recv.List[0].Type) {
		if ident, ok := n.(*ast.Ident); ok {
			return ident.Name
		}
	}
	return ""
}

// membersOf returns the fields of a struct, or the methods of an interface.
func membersOf(spec *ast.TypeSpec) []*ast.Field {
	switch declared := spec.Type.(type) {
	case *ast.StructType:
		return declared.Fields.List
	case *ast.InterfaceType:
		return declared.Methods.List
	}
	return nil
}
