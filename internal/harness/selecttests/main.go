package main

import (
	"fmt"
	"io/fs"
	"log"
	"os"
	"slices"
	"strings"
)

func main() {
	var dirs, tests []string
	for _, dir := range os.Args[1:] {
		selected, err := selectTests(os.DirFS(dir))
		if err != nil {
			log.Fatalf("racetests: %s: %v", dir, err)
		}
		if len(selected) > 0 {
			dirs = append(dirs, dir)
			tests = append(tests, selected...)
		}
	}
	if len(tests) == 0 {
		log.Fatal("racetests: no test uses threads; give the directories of packages as arguments")
	}
	fmt.Printf("-run ^(%s)$ %s\n", strings.Join(tests, "|"), strings.Join(dirs, " "))
}

// selectTests returns the sorted names of a package's tests that run on several threads.
func selectTests(dir fs.FS) (tests []string, _ error) {
	p, err := parsePackage(dir)
	if err != nil {
		return nil, err
	}
	for name := range p.declarations {
		if !strings.HasPrefix(name, "Test") || name == "TestMain" {
			continue
		}
		used := p.nearestUses(name)
		if used&threads != 0 || p.product&threads != 0 && used&simulator == 0 {
			tests = append(tests, name)
		}
	}
	slices.Sort(tests)
	return tests, nil
}
