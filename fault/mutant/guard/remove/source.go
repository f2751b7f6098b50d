package main

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/weirmq/weir/fault/mutant/guard"
)

// core has the directories whose guards are listed. One that ends in a slash includes those below it.
var core = []string{
	"wal/", "controller", "controller/bucket", "controller/journal", "controller/lease", metadataDir,
	"controller/remote", "broker/partition", "broker/internal/storage", "broker/internal/replica",
	"broker/internal/coordinator", "broker/internal/groupcoord/", "broker/internal/txncoord/",
}

// metadataDir borrows nothing. To release a WAL or an object there is a change of state.
const metadataDir = "controller/metadata"

func isCore(dir string) bool {
	return slices.ContainsFunc(core, func(c string) bool {
		return c == dir || strings.HasSuffix(c, "/") && strings.HasPrefix(dir+"/", c)
	})
}

// source is the guards of a tree.
type source struct {
	guards []*site           // by name
	texts  map[string]string // of the files that have guards
}

// readSource finds the guards, and reports every misplaced directive.
func readSource(tree fs.FS) (*source, error) {
	src := &source{texts: map[string]string{}}
	var misplaced []error
	err := fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && name != "." && isIgnored(entry.Name()):
			return fs.SkipDir
		case entry.IsDir() || !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go"):
			return nil
		}
		text, err := fs.ReadFile(tree, name)
		if err == nil {
			misplaced = append(misplaced, src.add(name, string(text)))
		}
		return err
	})
	slices.SortStableFunc(src.guards, func(a, b *site) int { return cmp.Compare(a.name, b.name) })
	return src, errors.Join(err, errors.Join(misplaced...))
}

func isIgnored(dir string) bool {
	return strings.HasPrefix(dir, ".") || slices.Contains([]string{"testdata", "bin", "node_modules"}, dir)
}

func (s *source) add(name, text string) error {
	if !isCore(path.Dir(name)) {
		if slices.ContainsFunc(strings.Split(text, "\n"), guard.IsDirective) {
			return fmt.Errorf("%s has a guard directive, but its directory is not listed as part of the core", name)
		}
		return nil
	}
	sites, err := findSites(name, text)
	if len(sites) > 0 {
		s.guards = append(s.guards, sites...)
		s.texts[name] = text
	}
	return err
}

// dirs returns the packages that have guards.
func (s *source) dirs() []string {
	dirs := map[string]bool{}
	for name := range s.texts {
		dirs[path.Dir(name)] = true
	}
	return slices.Sorted(maps.Keys(dirs))
}

// results returns one result for each guard, with the outcomes that are recorded under its name.
func (s *source) results(recorded []guard.Result) []guard.Result {
	byName := map[string]guard.Result{}
	for _, r := range recorded {
		byName[r.Name] = r
	}
	var results []guard.Result
	for _, g := range s.guards {
		r := byName[g.name]
		r.Name = g.name
		r.Class = g.class
		r.Stays = g.stays
		results = append(results, r)
	}
	return results
}
