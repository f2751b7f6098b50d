package main

import (
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/weirmq/weir/fault/mutant/internal/edited"
)

// check is one top-level test or one simulator seed.
type check struct {
	name    string
	kind    string // the checks of a kind share one budget
	dir     string // of a test's package; empty for a seed
	command []string
	build   string // the hash of the binary
}

// builder compiles binaries with the switches.
type builder struct {
	dir     string
	overlay string
}

func newBuilder(dir string, src *source) (*builder, error) {
	files := src.rewrite()
	// weir embeds the results. Recording them must not change the binary, which would void the journal.
	files[resultsFile] = ""
	overlay, err := edited.WriteOverlay(filepath.Join(dir, "source"), files)
	return &builder{dir: dir, overlay: overlay}, err
}

// output runs a command and returns its standard output.
func output(name string, args ...string) (string, error) {
	cmd := exec.Command(name, args...)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w", cmd, err)
	}
	return string(out), nil
}

// compile runs a go command that writes a binary, and returns the binary's hash.
func (b *builder) compile(binary, dir string, command ...string) (string, error) {
	command = append(command, "-buildvcs=false", "-tags", "nocloud", "-ldflags=-w", "-overlay", b.overlay)
	if _, err := output("go", append(command, "-o", binary, "./"+dir)...); err != nil {
		return "", err
	}
	file, err := os.Open(binary)
	if err != nil {
		return "", err
	}
	defer func() { _ = file.Close() }() // it was only read
	hash := sha256.New()
	_, err = io.Copy(hash, file)
	return fmt.Sprintf("%.8x", hash.Sum(nil)), err
}

// seeds returns the first count seeds of each topology.
func (b *builder) seeds(count int) (checks []*check, _ error) {
	weir := filepath.Join(b.dir, "weir")
	build, err := b.compile(weir, "cmd/weir", "build")
	if err != nil {
		return nil, err
	}
	for seed := 1; seed <= count; seed++ {
		for _, kind := range []string{"standalone", "cluster", "core"} {
			command := []string{weir, "sim", "run", "--seed", strconv.Itoa(seed)}
			if kind != "standalone" {
				command = append(command, "--"+kind)
			}
			name := fmt.Sprintf("%s seed %d", kind, seed)
			checks = append(checks, &check{name: name, kind: kind, command: command, build: build})
		}
	}
	return checks, nil
}

// tests returns the tests that `make test` runs in the packages.
func (b *builder) tests(dirs []string) (checks []*check, _ error) {
	args := []string{"list", "-tags", "nocloud", "-f", "{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}"}
	for _, dir := range dirs {
		args = append(args, "./"+dir)
	}
	tested, err := output("go", args...)
	if err != nil {
		return nil, err
	}
	for importPath := range strings.FieldsSeq(tested) {
		tests, err := b.testsOf(strings.TrimPrefix(importPath, edited.ModulePrefix))
		if err != nil {
			return nil, err
		}
		checks = append(checks, tests...)
	}
	return checks, nil
}

func (b *builder) testsOf(dir string) (checks []*check, _ error) {
	binary := filepath.Join(b.dir, "tests", dir+".test")
	build, err := b.compile(binary, dir, "test", "-c", "-vet=off")
	if err != nil {
		return nil, err
	}
	names, err := output(binary, "-test.list", "^(Test|Fuzz|Example)")
	if err != nil {
		return nil, err
	}
	for name := range strings.FieldsSeq(names) {
		command := []string{binary, "-test.short", "-test.failfast", "-test.run", "^" + name + "$"}
		checks = append(checks, &check{name: dir + " " + name, kind: "test", dir: dir, command: command, build: build})
	}
	return checks, nil
}
