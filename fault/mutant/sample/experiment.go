package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"time"
)

// experiment is a sample and its results, saved in dir.
type experiment struct {
	dir     string
	Mutants []*mutant
	Checks  []*check
}

// mutant is a sampled site and what the checks have shown about it.
type mutant struct {
	site
	Number   int
	Area     string
	Passed   []string // the checks that did not detect it
	Outcome  string   // empty until it is killed or has passed all its checks
	KilledBy string
}

// The outcomes. The first three are also the stages of a run.
const (
	packageTest = "package test"
	otherTest   = "other test"
	seedRun     = "seed"
	timeout     = "timeout"
	survived    = "survived"
	notReached  = "not reached"
)

// check is one top-level test or one simulator seed.
type check struct {
	Name     string
	Package  string // empty for a seed
	Command  []string
	Baseline *baseline
}

// baseline is the result of a check with no mutant enabled.
type baseline struct {
	Failed  bool
	CPU     time.Duration
	Reached []int
}

func loadExperiment(dir string) (*experiment, error) {
	e := &experiment{dir: dir}
	data, err := os.ReadFile(e.path("results.json"))
	if errors.Is(err, fs.ErrNotExist) {
		return e, nil
	}
	if err == nil {
		err = json.Unmarshal(data, e)
	}
	if err != nil {
		return nil, fmt.Errorf("reading the results in %s: %w", dir, err)
	}
	return e, nil
}

func (e *experiment) path(name string) string { return filepath.Join(e.dir, name) }

func (e *experiment) save() error {
	data, err := json.Marshal(e)
	if err != nil {
		return err
	}
	if err := writeFile(e.path("results.tmp"), data); err != nil {
		return err
	}
	return os.Rename(e.path("results.tmp"), e.path("results.json"))
}

// selectMutants returns the mutants with the given numbers, or all if there are none.
func (e *experiment) selectMutants(numbers []string) ([]*mutant, error) {
	if len(numbers) == 0 {
		return e.Mutants, nil
	}
	var selected []*mutant
	for _, text := range numbers {
		n, err := strconv.Atoi(text)
		if err != nil || n < 1 || n > len(e.Mutants) {
			return nil, fmt.Errorf("no mutant %q: give numbers from 1 to %d", text, len(e.Mutants))
		}
		selected = append(selected, e.Mutants[n-1])
	}
	return selected, nil
}

func writeFile(path string, data []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return os.WriteFile(path, data, 0o644)
}
