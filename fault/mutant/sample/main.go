package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"time"
)

func main() {
	if err := execute(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func execute() error {
	out := flag.String("dir", "bin/mutation", "directory for the overlay, the binaries and the results")
	seed := flag.Uint64("seed", 1, "build: seed of the sample")
	perArea := flag.Int("per-area", 15, "build: mutants in each area")
	budget := flag.Duration("budget", 20*time.Second, "run: CPU time per mutant for the tests of other packages")
	pause := flag.Duration("pause-after", 24*time.Hour, "run: start no test after this time; run again to resume")
	flag.Parse()
	dir, err := filepath.Abs(*out)
	if err != nil {
		return err
	}
	exp, err := loadExperiment(dir)
	if err != nil {
		return err
	}
	if flag.Arg(0) == "build" {
		return build(exp, *seed, *perArea)
	}
	if flag.Arg(0) != "run" && flag.Arg(0) != "report" {
		return errors.New("usage: go run ./fault/mutant/sample [flags] build | run [NUMBER...] | report")
	}
	if len(exp.Checks) == 0 {
		return fmt.Errorf("%s has no sample: run the build command first", *out)
	}
	if flag.Arg(0) == "report" {
		_, err := fmt.Print(report(exp.Mutants))
		return err
	}
	mutants, err := exp.selectMutants(flag.Args()[1:])
	if err != nil {
		return err
	}
	r := runner{experiment: exp, budget: *budget, pauseAt: time.Now().Add(*pause), execute: exp.runProcess}
	return r.run(mutants)
}
