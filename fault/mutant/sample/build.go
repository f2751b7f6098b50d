package main

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/weirmq/weir/fault/mutant/schema"
)

// areas each get an equal share of the sample.
var areas = []struct {
	name     string
	packages []string
}{
	{"wal", []string{"./wal/..."}},
	{"stream", []string{"./wal/stream/..."}},
	{"metadata", []string{"./controller/metadata"}},
	{"controller", []string{"./controller/..."}},
	{"groups", []string{
		"./broker/internal/groupcoord/group", "./broker/internal/coordinator", "./broker/internal/groupcoord",
		"./broker/internal/groupcoord/assignor",
	}},
	{"transactions", []string{"./broker/internal/txncoord/txn", "./broker/internal/txncoord"}},
	{"share groups", []string{
		"./broker/internal/delivery", "./broker/internal/delivery/queue", "./broker/internal/share",
	}},
}

// dependents are the packages whose tests run in addition to those of the areas.
var dependents = []string{
	"./broker", "./broker/internal/storage", "./broker/objects/collector", "./broker/fsck", "./broker/objects/merge",
	"./broker/node", "./sim/cluster", "./sim/workload",
}

const standaloneSeeds, clusterSeeds = 20, 4

// build draws the sample, compiles the checks with it, and keeps the results of an earlier run of the same sample.
func build(e *experiment, seed uint64, perArea int) error {
	mutants, err := drawMutants(seed, perArea)
	if err != nil {
		return err
	}
	if e.Mutants == nil {
		e.Mutants = mutants
	}
	if !slices.EqualFunc(e.Mutants, mutants, func(a, b *mutant) bool { return a.site == b.site }) {
		return fmt.Errorf("%s holds results for another seed or other source: delete it, or choose another -dir", e.dir)
	}
	if err := writeOverlay(e); err != nil {
		return err
	}
	checks, err := compileChecks(e)
	if err != nil {
		return err
	}
	for _, c := range checks {
		i := slices.IndexFunc(e.Checks, func(old *check) bool { return old.Name == c.Name })
		if i >= 0 && e.Checks[i].Baseline != nil && !e.Checks[i].Baseline.Failed {
			c.Baseline = e.Checks[i].Baseline
		}
	}
	e.Checks = checks
	return e.save()
}

func drawMutants(seed uint64, perArea int) ([]*mutant, error) {
	if most := schema.MaxMutants / len(areas); perArea < 1 || perArea > most {
		return nil, fmt.Errorf("-per-area is %d: give a number from 1 to %d", perArea, most)
	}
	var mutants []*mutant
	for _, area := range areas {
		sites, err := sitesIn(area.packages)
		if err != nil {
			return nil, err
		}
		fmt.Printf("%s: %d sites\n", area.name, len(sites))
		for _, s := range draw(sites, seed, perArea) {
			mutants = append(mutants, &mutant{site: s, Number: len(mutants) + 1, Area: area.name})
		}
	}
	return mutants, nil
}

func writeOverlay(e *experiment) error {
	byFile := map[string][]*mutant{}
	for _, m := range e.Mutants {
		byFile[m.File] = append(byFile[m.File], m)
	}
	replace := map[string]string{}
	for name, mutants := range byFile {
		text, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		if text, err = rewrite(text, mutants); err != nil {
			return err
		}
		replace[name] = e.path("source/" + name + ".txt") // not .go, which ./... and gofmt would pick up
		if err := writeFile(replace[name], text); err != nil {
			return err
		}
	}
	index, err := json.Marshal(struct{ Replace map[string]string }{replace})
	if err != nil {
		return err
	}
	return writeFile(e.path("overlay.json"), index)
}

func compileChecks(e *experiment) ([]*check, error) {
	patterns := slices.Clone(dependents)
	for _, area := range areas {
		patterns = append(patterns, area.packages...)
	}
	packages, err := listPackages(patterns...)
	if err != nil {
		return nil, err
	}
	var checks []*check
	for _, p := range packages {
		if len(p.TestGoFiles)+len(p.XTestGoFiles) == 0 {
			continue
		}
		tests, err := compileTests(e, p.dir())
		if err != nil {
			return nil, err
		}
		checks = append(checks, tests...)
	}
	weir := e.path("weir")
	addSeeds := func(kind string, count int, flags ...string) {
		for seed := 1; seed <= count; seed++ {
			command := append([]string{weir, "sim", "run", "--seed", strconv.Itoa(seed)}, flags...)
			checks = append(checks, &check{Name: fmt.Sprintf("%s seed %d", kind, seed), Command: command})
		}
	}
	addSeeds("standalone", standaloneSeeds)
	addSeeds("cluster", clusterSeeds, "--cluster")
	_, err = output("go", "build", "-overlay", e.path("overlay.json"), "-o", weir, "./cmd/weir")
	return checks, err
}

func compileTests(e *experiment, dir string) ([]*check, error) {
	binary := e.path("tests/" + dir + ".test")
	_, err := output("go", "test", "-c", "-vet=off", "-overlay", e.path("overlay.json"), "-o", binary, "./"+dir)
	if err != nil {
		return nil, err
	}
	names, err := output(binary, "-test.list", "^(Test|Fuzz|Example)")
	if err != nil {
		return nil, err
	}
	var checks []*check
	for _, name := range strings.Fields(string(names)) {
		command := []string{binary, "-test.failfast", "-test.run", "^" + name + "$"}
		checks = append(checks, &check{Name: dir + " " + name, Package: dir, Command: command})
	}
	return checks, nil
}
