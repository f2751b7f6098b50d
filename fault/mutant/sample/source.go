package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path"
	"strings"
)

const module = "github.com/weirmq/weir"

// goPackage is the part of `go list -json` that the command reads.
type goPackage struct {
	ImportPath, Export                 string
	DepOnly                            bool
	GoFiles, TestGoFiles, XTestGoFiles []string
}

func (p goPackage) dir() string { return strings.TrimPrefix(p.ImportPath, module+"/") }

// output runs a command and returns its standard output.
func output(name string, args ...string) ([]byte, error) {
	cmd := exec.Command(name, args...)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", cmd, err)
	}
	return out, nil
}

func listPackages(args ...string) ([]goPackage, error) {
	out, err := output("go", append([]string{"list", "-json"}, args...)...)
	if err != nil {
		return nil, err
	}
	var packages []goPackage
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		var p goPackage
		if err := decoder.Decode(&p); err != nil {
			return nil, err
		}
		packages = append(packages, p)
	}
	return packages, nil
}

// sitesIn returns every site in the packages that match the patterns.
func sitesIn(patterns []string) ([]site, error) {
	packages, err := listPackages(append([]string{"-export", "-deps"}, patterns...)...)
	if err != nil {
		return nil, err
	}
	exports := map[string]string{}
	fset := token.NewFileSet()
	imports := importer.ForCompiler(fset, "gc", func(path string) (io.ReadCloser, error) {
		return os.Open(exports[path])
	})
	var sites []site
	for _, p := range packages { // dependencies come first
		exports[p.ImportPath] = p.Export
		if p.DepOnly {
			continue
		}
		found, err := packageSites(fset, imports, p)
		if err != nil {
			return nil, err
		}
		sites = append(sites, found...)
	}
	return sites, nil
}

func packageSites(fset *token.FileSet, imports types.Importer, p goPackage) ([]site, error) {
	var files []*ast.File
	var texts [][]byte
	for _, name := range p.GoFiles {
		name = path.Join(p.dir(), name)
		text, err := os.ReadFile(name)
		if err != nil {
			return nil, err
		}
		file, err := parser.ParseFile(fset, name, text, parser.ParseComments)
		if err != nil {
			return nil, err
		}
		files, texts = append(files, file), append(texts, text)
	}
	info := &types.Info{Types: map[ast.Expr]types.TypeAndValue{}, Uses: map[*ast.Ident]types.Object{}}
	if _, err := (&types.Config{Importer: imports}).Check(p.ImportPath, fset, files, info); err != nil {
		return nil, err
	}
	var sites []site
	for i, file := range files {
		sites = append(sites, findSites(fset, info, file, texts[i])...)
	}
	return sites, nil
}
