package edited

import (
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// ModulePrefix begins the import path of each of weir's packages.
const ModulePrefix = "github.com/weirmq/weir/"

// TypeCheck stands for a build with the files, which would compile nearly all of weir a second time. addedImports are
// the directories of packages that only the edited texts import.
func TypeCheck(root string, files map[string]string, addedImports ...string) error {
	t := &tree{
		root: root, edited: files, editedDirs: map[string]bool{}, fset: token.NewFileSet(),
		checked: map[string]*types.Package{},
	}
	for name := range files {
		t.editedDirs[path.Dir(name)] = true
	}
	dirs := slices.Sorted(maps.Keys(t.editedDirs))
	if err := t.load(slices.Concat(dirs, addedImports)); err != nil {
		return err
	}
	for _, dir := range dirs {
		if _, err := t.Import(ModulePrefix + dir); err != nil {
			return err
		}
	}
	return nil
}

// tree imports weir's packages from their edited source, and all others from the build cache.
type tree struct {
	root       string
	edited     map[string]string
	editedDirs map[string]bool
	sources    map[string][]string // the names of each package's files, by import path
	fset       *token.FileSet
	compiled   types.Importer
	checked    map[string]*types.Package
}

// load finds the packages in dirs and their dependencies. It compiles none of weir's.
func (t *tree) load(dirs []string) (err error) {
	args := []string{"-deps", "-f", "{{.ImportPath}}\t{{join .GoFiles \"\\t\"}}"}
	for _, dir := range dirs {
		args = append(args, "./"+dir)
	}
	t.sources, err = t.list(args)
	if err != nil {
		return err
	}
	args = []string{"-export", "-f", "{{.ImportPath}}\t{{.Export}}"}
	for importPath := range t.sources {
		if !strings.HasPrefix(importPath, ModulePrefix) {
			args = append(args, importPath)
		}
	}
	exports, err := t.list(args)
	if err != nil {
		return err
	}
	t.compiled = importer.ForCompiler(t.fset, "gc", func(importPath string) (io.ReadCloser, error) {
		if len(exports[importPath]) == 0 {
			return nil, fmt.Errorf("no unedited package imports %s", importPath)
		}
		return os.Open(exports[importPath][0])
	})
	return nil
}

// list runs `go list`, and returns the tab-separated fields of each line by the first one.
func (t *tree) list(args []string) (map[string][]string, error) {
	cmd := exec.Command("go", append([]string{"list", "-tags", "nocloud"}, args...)...)
	cmd.Dir = t.root
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	lines := map[string][]string{}
	for line := range strings.Lines(string(out)) {
		fields := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		lines[fields[0]] = fields[1:]
	}
	return lines, nil
}

// Import implements types.Importer.
func (t *tree) Import(importPath string) (*types.Package, error) {
	dir, isOurs := strings.CutPrefix(importPath, ModulePrefix)
	if !isOurs {
		return t.compiled.Import(importPath)
	}
	if pkg := t.checked[importPath]; pkg != nil {
		return pkg, nil
	}
	files, err := t.parse(dir)
	if err != nil {
		return nil, err
	}
	config := types.Config{Importer: t, IgnoreFuncBodies: !t.editedDirs[dir]}
	pkg, err := config.Check(importPath, t.fset, files, nil)
	if err != nil {
		return nil, err
	}
	t.checked[importPath] = pkg
	return pkg, nil
}

func (t *tree) parse(dir string) (files []*ast.File, _ error) {
	texts := map[string]string{}
	for _, name := range t.sources[ModulePrefix+dir] {
		text, err := os.ReadFile(filepath.Join(t.root, dir, name))
		if err != nil {
			return nil, err
		}
		texts[path.Join(dir, name)] = string(text)
	}
	for name, text := range t.edited {
		if path.Dir(name) == dir {
			texts[name] = text
		}
	}
	for _, name := range slices.Sorted(maps.Keys(texts)) {
		file, err := parser.ParseFile(t.fset, name, texts[name], parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		files = append(files, file)
	}
	return files, nil
}
