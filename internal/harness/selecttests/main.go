package main

import (
	"fmt"
	"io/fs"
	"log"
	"os"
	"slices"
	"strings"
)

// criterion reports whether a test of a package is selected.
type criterion func(p *parsedPackage, test string) bool

func main() {
	criteria := map[string]criterion{"threaded": isThreaded, "sampled": isSampled}
	if len(os.Args) < 2 || criteria[os.Args[1]] == nil {
		log.Fatal("usage: selecttests threaded|sampled DIRECTORY...")
	}
	var dirs, tests []string
	for _, dir := range os.Args[2:] {
		selected, err := selectTests(os.DirFS(dir), criteria[os.Args[1]])
		if err != nil {
			log.Fatalf("selecttests: %s: %v", dir, err)
		}
		if len(selected) > 0 {
			dirs = append(dirs, dir)
			tests = append(tests, selected...)
		}
	}
	if len(tests) == 0 {
		log.Fatalf("selecttests: no test is %s; give the directories of packages as arguments", os.Args[1])
	}
	fmt.Printf("-run ^(%s)$ %s\n", strings.Join(tests, "|"), strings.Join(dirs, " "))
}

func isThreaded(p *parsedPackage, test string) bool {
	used := p.nearestUses(test, threads|simulator)
	return used&threads != 0 || p.product&threads != 0 && used&simulator == 0
}

func isSampled(p *parsedPackage, test string) bool { return p.nearestUses(test, sampling) != 0 }

// selectTests returns the sorted names of a package's tests that meet a criterion.
func selectTests(dir fs.FS, selects criterion) (tests []string, _ error) {
	p, err := parsePackage(dir)
	if err != nil {
		return nil, err
	}
	for name := range p.declarations {
		if strings.HasPrefix(name, "Test") && name != "TestMain" && selects(p, name) {
			tests = append(tests, name)
		}
	}
	slices.Sort(tests)
	return tests, nil
}
