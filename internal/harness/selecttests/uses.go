package main

import (
	"bytes"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"regexp"
	"slices"
	"strings"
)

// uses is a set of the things that decide whether a test is selected.
type uses uint8

const (
	threads uses = 1 << iota
	simulator
	sampling
)

// threadedNames matches the qualified names that imply goroutines. A mutex does not: simulated code has them too.
var threadedNames = regexp.MustCompile(
	`^((oshost|clitest|httptest|weirtest|errgroup)\.|kgo\.NewClient|sync\.WaitGroup|time\.AfterFunc|` +
		`(net|tls)\.(Listen|Dial|Pipe)|http\.(Server|Client|Transport)$)`)

// samplingNames matches the qualified names whose work depends on -short.
var samplingNames = regexp.MustCompile(`^(testtier\.(Pick|Stride|Sample|Long)|testing\.Short|rapid\.(Make)?Check)$`)

// declaration is a top-level name of the test files. A type includes its methods.
type declaration struct {
	uses   uses
	names  []string // the unqualified identifiers in it
	locals []string // its variables, parameters, fields and methods, which hide top-level names
}

type parsedPackage struct {
	product      uses // of the files that are not tests
	declarations map[string]*declaration
}

func parsePackage(dir fs.FS) (*parsedPackage, error) {
	p := &parsedPackage{declarations: map[string]*declaration{}}
	names, err := fs.Glob(dir, "*.go")
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		source, err := fs.ReadFile(dir, name)
		if err != nil {
			return nil, err
		}
		if bytes.HasPrefix(source, []byte("//go:build integration")) {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, source, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		if strings.HasSuffix(name, "_test.go") {
			ast.Inspect(file, p.addDeclarations)
			continue
		}
		var whole declaration
		ast.Inspect(file, whole.visit)
		p.product |= whole.uses
	}
	return p, nil
}

// addDeclarations is a visitor that stops at each top-level declaration.
func (p *parsedPackage) addDeclarations(node ast.Node) bool {
	switch node := node.(type) {
	case *ast.FuncDecl:
		p.add(ownerOf(node), node)
	case *ast.TypeSpec:
		p.add(node.Name.Name, node)
	case *ast.ValueSpec:
		for _, name := range node.Names {
			p.add(name.Name, node)
		}
	default:
		return true
	}
	return false
}

// ownerOf returns the name of a function, or that of a method's receiver type.
func ownerOf(function *ast.FuncDecl) string {
	if function.Recv == nil {
		return function.Name.Name
	}
	var receiver declaration
	ast.Inspect(function.Recv.List[0].Type, receiver.visit)
	return receiver.names[0]
}

func (p *parsedPackage) add(name string, node ast.Node) {
	if name == "_" {
		return
	}
	if p.declarations[name] == nil {
		p.declarations[name] = new(declaration)
	}
	var part declaration
	ast.Inspect(node, part.visit)
	d := p.declarations[name]
	d.uses |= part.uses
	for _, used := range part.names {
		if !slices.Contains(part.locals, used) {
			d.names = append(d.names, used)
		}
	}
}

func (d *declaration) visit(node ast.Node) bool {
	switch node := node.(type) {
	case *ast.GoStmt:
		d.uses |= threads
	case *ast.Ident:
		d.names = append(d.names, node.Name)
	case *ast.FuncDecl:
		d.locals = append(d.locals, node.Name.Name)
	case *ast.Field:
		for _, name := range node.Names {
			d.locals = append(d.locals, name.Name)
		}
	case *ast.AssignStmt:
		for _, target := range node.Lhs {
			if name, ok := target.(*ast.Ident); ok {
				d.locals = append(d.locals, name.Name)
			}
		}
	case *ast.SelectorExpr:
		if qualifier, ok := node.X.(*ast.Ident); ok {
			d.uses |= usesOf(qualifier.Name + "." + node.Sel.Name)
		}
		ast.Inspect(node.X, d.visit) // a field or method is not a top-level name
		return false
	}
	return true
}

func usesOf(qualifiedName string) uses {
	switch {
	case qualifiedName == "sim.New":
		return simulator
	case threadedNames.MatchString(qualifiedName):
		return threads
	case samplingNames.MatchString(qualifiedName):
		return sampling
	}
	return 0
}

// nearestUses searches outwards from a declaration, and returns the first of the wanted uses that it meets. It stops
// there because the rigs of simulated and real tests share helpers, through which each would reach the other.
func (p *parsedPackage) nearestUses(start string, wanted uses) (found uses) {
	visited := map[string]bool{}
	for names := []string{start}; len(names) > 0 && found == 0; {
		var next []string
		for _, name := range names {
			if d := p.declarations[name]; d != nil && !visited[name] {
				visited[name] = true
				found |= d.uses & wanted
				next = append(next, d.names...)
			}
		}
		names = next
	}
	return found
}
