package main

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/weirmq/weir/fault/mutant/guard"
)

const mutantImport = `"github.com/weirmq/weir/fault/mutant"`

var (
	functionStart = regexp.MustCompile(`^func (?:\((?:\w+ )?\*?(\w+)[^)]*\) )?(\w+)`)
	packageClause = regexp.MustCompile(`(?m)^package \w+`)
	usesMutant    = regexp.MustCompile(`\bmutant\.[A-Z]`)
)

// sourceLine is a line of production source with the changes that edits make to it. Edits match the original text,
// so one edit never depends on another.
type sourceLine struct {
	line
	function string // the enclosing function, named as in an edit
	removed  bool
	before   []line
}

func (l sourceLine) changed() bool { return l.removed || len(l.before) > 0 }

// sourcePackage holds the non-test files of a package.
type sourcePackage struct {
	clause line
	files  map[string][]sourceLine
}

// mutate applies all edits and returns the changed and added files by path. It reports every edit that does not
// apply. root is the absolute path of tree.
func mutate(tree fs.FS, root string) (map[string]string, error) {
	all, err := readEdits(tree)
	if err != nil {
		return nil, err
	}
	packages := map[string]*sourcePackage{}
	var errs []error
	for _, e := range all {
		if packages[e.dir] == nil {
			if packages[e.dir], err = readPackage(tree, e.dir); err != nil {
				return nil, e.header.errorf("%v", err)
			}
		}
		errs = append(errs, packages[e.dir].apply(e))
	}
	files := map[string]string{}
	for _, p := range packages {
		for name, lines := range p.files {
			if slices.ContainsFunc(lines, sourceLine.changed) {
				files[name] = render(lines, root)
			}
		}
	}
	return files, errors.Join(errs...)
}

// readPackage relies on gofmt's layout to tell where functions start and end.
func readPackage(tree fs.FS, dir string) (*sourcePackage, error) {
	names, err := fs.Glob(tree, path.Join(dir, "*.go"))
	if err != nil || len(names) == 0 {
		return nil, fmt.Errorf("no Go package in %s", dir)
	}
	p := &sourcePackage{files: map[string][]sourceLine{}}
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		lines, err := readLines(tree, name)
		if err != nil {
			return nil, err
		}
		function := ""
		for _, l := range lines {
			if guard.IsDirective(l.text) { // an edit need not change when a guard inside its context is marked
				continue
			}
			start := functionStart.FindStringSubmatch(l.text)
			if start != nil {
				function = strings.TrimPrefix(start[1]+"."+start[2], ".")
			} else if p.clause.text == "" && packageClause.MatchString(l.text) {
				p.clause = l
			}
			p.files[name] = append(p.files[name], sourceLine{line: l, function: function})
			if l.text == "}" || start != nil && strings.HasSuffix(l.text, "}") {
				function = ""
			}
		}
	}
	return p, nil
}

func (p *sourcePackage) apply(e *edit) error {
	if len(e.match) == 0 {
		if e.function != "" {
			return e.header.errorf("edit of %s needs a context line or a removed line", e.function)
		}
		name := path.Join(e.dir, fmt.Sprintf("mutants%d.go", len(p.files)))
		p.files[name] = []sourceLine{{line: p.clause}, {before: e.insert[0], removed: true}}
		return nil
	}
	found := p.find(e)
	if len(found) != 1 {
		return e.header.errorf("edit matches %d places in %s of %s, want 1; update it to fit the code, then run make mutants",
			len(found), cmp.Or(e.function, "the source"), e.dir)
	}
	lines := found[0]
	for _, i := range e.remove {
		if lines[i].removed {
			return e.header.errorf("another edit also replaces %s:%d; merge the two", lines[i].file, lines[i].number)
		}
		lines[i].removed = true
	}
	for i, added := range e.insert {
		lines[i].before = append(lines[i].before, added...)
	}
	return nil
}

// find returns the rest of the file from each place where e matches.
func (p *sourcePackage) find(e *edit) (found [][]sourceLine) {
	matches := func(l sourceLine, text string) bool {
		return (e.function == "" || e.function == l.function) && slices.Equal(strings.Fields(l.text), strings.Fields(text))
	}
	for _, lines := range p.files {
		for ; len(lines) > len(e.match); lines = lines[1:] {
			if slices.EqualFunc(lines[:len(e.match)], e.match, matches) {
				found = append(found, lines)
			}
		}
	}
	return found
}

// render returns the edited file. Line directives make compiler errors and stack traces point to the source file or
// the edit file that each line came from.
func render(lines []sourceLine, root string) string {
	var out []byte
	var last line
	write := func(l line) {
		if l.file != last.file || l.number != last.number+1 {
			out = fmt.Appendf(out, "//line %s:%d\n", path.Join(root, l.file), l.number)
		}
		out, last = fmt.Appendln(out, l.text), l
	}
	for _, l := range lines {
		for _, added := range l.before {
			write(added)
		}
		if !l.removed {
			write(l.line)
		}
	}
	text := string(out)
	if usesMutant.MatchString(text) {
		end := packageClause.FindStringIndex(text)[1]
		text = text[:end] + "; import " + mutantImport + text[end:]
	}
	return text
}
