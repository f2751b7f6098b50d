// Command figures does the steps of make figures that measure nothing. docs/evidence/benchmarking.md has the method.
//
//	figures publish ROOT DIRECTORY PART...    write the parts into the pages and the chart of the repository at ROOT
//	figures record FILE COMMAND...            run a benchmark that has a table of its own, and save its output as a part
package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/weirmq/weir/internal/bench/benchtable"
)

const (
	pageFile   = "docs/evidence/performance.md"
	chartFile  = "docs/images/compare.svg"
	readmeFile = "README.md"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "figures:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	switch {
	case len(args) >= 4 && args[0] == "publish":
		return publish(args[1], args[2], args[3:])
	case len(args) >= 3 && args[0] == "record":
		return record(args[1], args[2:])
	}
	return errors.New("usage: figures publish ROOT DIRECTORY PART..., or figures record FILE COMMAND [ARGUMENT...]")
}

// publish changes no file unless it has the text of all three.
func publish(root, dir string, parts []string) error {
	results, err := benchtable.Load(dir, parts)
	if err != nil {
		return fmt.Errorf("the tables were not written:\n%w", err)
	}
	oldPage, pageErr := os.ReadFile(filepath.Join(root, pageFile))
	oldReadme, readmeErr := os.ReadFile(filepath.Join(root, readmeFile))
	if err := errors.Join(pageErr, readmeErr); err != nil {
		return err
	}
	page, err := results.Splice(string(oldPage))
	if err != nil {
		return fmt.Errorf("%s: %w", pageFile, err)
	}
	readme, err := benchtable.SpliceHeadline(string(oldReadme), page)
	if err != nil {
		return fmt.Errorf("%s: %w", readmeFile, err)
	}
	write := func(file, text string) error { return os.WriteFile(filepath.Join(root, file), []byte(text), 0o644) }
	return errors.Join(write(pageFile, page), write(chartFile, results.Chart()), write(readmeFile, readme))
}

// record leaves the part unfinished if the benchmark could not start or was ended by a signal.
func record(file string, command []string) error {
	part, err := benchtable.Begin(file)
	if err != nil {
		return err
	}
	var output strings.Builder
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Stdout = io.MultiWriter(&output, os.Stdout)
	cmd.Stderr = os.Stderr
	runErr := cmd.Run()
	if cmd.ProcessState == nil || !cmd.ProcessState.Exited() {
		return fmt.Errorf("%s: %w", command[0], runErr)
	}
	part.Output = benchtable.Output{Text: output.String(), Failed: runErr != nil}
	if part.Output == (benchtable.Output{}) {
		return fmt.Errorf("%s has printed nothing", command[0])
	}
	return part.Finish()
}
