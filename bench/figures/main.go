// Command figures does the steps of make figures that measure nothing. docs/evidence/benchmarking.md has the method.
//
//	figures publish PAGE CHART DIRECTORY PART...    join the parts into the table of a page, and draw the chart
//	figures record FILE CASE UNIT                   save a metric of the Go benchmark on standard input as a part
package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"

	"github.com/weirmq/weir/internal/harness/benchtable"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "figures:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	switch {
	case len(args) >= 5 && args[0] == "publish":
		return publish(args[1], args[2], args[3], args[4:])
	case len(args) == 4 && args[0] == "record":
		return record(args[1], args[2], args[3])
	}
	return errors.New("usage: figures publish PAGE CHART DIRECTORY PART..., or figures record FILE CASE UNIT")
}

func publish(page, chart, dir string, parts []string) error {
	whole, err := benchtable.Load(dir, parts)
	if err != nil {
		return fmt.Errorf("the table was not written:\n%w", err)
	}
	old, err := os.ReadFile(page)
	if err != nil {
		return err
	}
	text, err := whole.Splice(string(old))
	if err != nil {
		return fmt.Errorf("%s: %w", page, err)
	}
	return errors.Join(os.WriteFile(page, []byte(text), 0o644), os.WriteFile(chart, []byte(whole.Chart()), 0o644))
}

func record(file, name, unit string) error {
	part, err := benchtable.Begin(file)
	if err != nil {
		return err
	}
	output, err := io.ReadAll(io.TeeReader(os.Stdin, os.Stdout))
	if err != nil {
		return err
	}
	part.Add(benchtable.FromBenchmark(string(output), name, unit)...)
	if !regexp.MustCompile(`(?m)^(PASS|FAIL)$`).Match(output) {
		return errors.New("the benchmark did not run to its end")
	}
	if len(part.Rows) == 0 {
		return fmt.Errorf("no benchmark has reported %s", unit)
	}
	return part.Finish()
}
