// Command setup creates a module for a service's simulation tests, in the directory simtest of the service's module:
//
//	go -C CLONE_OF_WEIR run ./weirtest/setup "$PWD"
//
// Go selects the highest version that any module of a build requires. A service that imported weirtest would therefore
// get weir's versions of their common dependencies, also in production, and test a client library that it does not
// ship. The new module leaves the service's go.mod alone, and holds each dependency at the version that the service
// uses. The exceptions are the few modules that the simulated brokers are built from, which the command lists.
//
// Run it again after the service's dependencies have changed. It keeps the tests, and whatever else they require. With
// -check, it changes nothing, and fails if that is due.
package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
)

func main() {
	isCheck := flag.Bool("check", false, "only check that the test module has the service's versions")
	flag.Usage = func() {
		fmt.Fprintln(os.Stderr, "usage: setup [-check] DIRECTORY_OF_THE_SERVICE")
		flag.PrintDefaults()
	}
	flag.Parse()
	if flag.NArg() != 1 {
		flag.Usage()
		os.Exit(2)
	}
	if err := run(flag.Arg(0), *isCheck, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "setup:", err)
		os.Exit(1)
	}
}

func run(dir string, isCheck bool, out io.Writer) error {
	tests, err := newTestModule(dir)
	if err != nil {
		return err
	}
	if !isCheck {
		if _, err := fmt.Fprintln(out, "Resolving the tests' modules, and downloading those that are new."); err != nil {
			return err
		}
		if err := tests.write(); err != nil {
			return err
		}
	}
	needed, stray, err := tests.differences()
	if err != nil {
		return err
	}
	if len(stray) > 0 {
		return errors.New("the tests would not use the service's versions of these modules:\n" + listChanges(stray) +
			"In " + tests.dir + ", run: go run " + setupPackage + " ..")
	}
	report := &strings.Builder{}
	fmt.Fprintf(report, "The tests in %s use the service's versions of its dependencies.\n", tests.dir)
	if len(needed) > 0 {
		fmt.Fprintf(report, "The simulated brokers need newer versions of these:\n%s", listChanges(needed))
	}
	if _, err := io.WriteString(out, report.String()); err != nil || isCheck {
		return err
	}
	if err := buildSimulator(tests.dir, out); err != nil {
		return err
	}
	_, err = fmt.Fprintf(out, "Write your tests in %s, and run them with: go -C %s test\n",
		filepath.Join(testDirectory, starterFile), testDirectory)
	return err
}

// buildSimulator does the long part of the first go test, which would print nothing meanwhile.
func buildSimulator(dir string, out io.Writer) error {
	isStale, err := goIn(dir, "list", "-f={{.Stale}}", weirtestPackage)
	if err != nil || strings.TrimSpace(string(isStale)) != "true" {
		return err
	}
	const notice = "Building the simulator and its brokers. That takes a few minutes, once: Go's build cache keeps the " +
		"result."
	if _, err := fmt.Fprintln(out, notice); err != nil {
		return err
	}
	// This also fills the cache of go vet, which go test runs on every dependency. If one of the user's tests does not
	// compile, go test is going to say so, and the module is right all the same.
	_, _ = goIn(dir, "test", "-c", "-o", os.DevNull)
	return nil
}

func listChanges(changes []change) string {
	var text strings.Builder
	for _, c := range changes {
		fmt.Fprintf(&text, "    %s %s, in the place of %s\n", c.path, c.inTests, c.inService)
	}
	return text.String()
}
