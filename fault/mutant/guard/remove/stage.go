package main

import (
	"maps"
	"slices"
	"strings"

	"github.com/weirmq/weir/fault/mutant/guard"
)

// The stages of a run. All guards pass through one before the next, so that likely survivors are known early.
const (
	ownStage   = "own"   // the tests of the guard's package
	seedStage  = "seeds" // also for a guard that a test notices, because the report tells the two apart
	otherStage = "other" // the tests of other packages, for a guard that nothing has noticed
)

var stages = []string{ownStage, seedStage, otherStage}

// dependents have no guards, but their tests run the core.
var dependents = []string{"broker", "broker/node", "controller/drive"}

func dirOf(r *guard.Result) string {
	dir, _, _ := strings.Cut(r.Name, ":")
	return dir
}

func outcomeIn(stage string, r *guard.Result) *guard.Outcome {
	return map[string]*guard.Outcome{ownStage: &r.OwnTests, seedStage: &r.Seeds, otherStage: &r.OtherTests}[stage]
}

// experiment removes guards, and updates their results.
type experiment struct {
	*runner
	coreDirs []string
	seeds    func() ([]*check, error)
	tests    func(dirs []string) ([]*check, error)
}

func (e *experiment) runStage(stage string, results []*guard.Result) error {
	if stage == otherStage {
		results = slices.DeleteFunc(slices.Clone(results), func(r *guard.Result) bool {
			return r.Seeds.Failed != "" || r.OwnTests.Failed != ""
		})
	}
	if len(results) == 0 {
		return nil
	}
	checks, err := e.checksOf(stage, results)
	if err != nil {
		return err
	}
	baselines, err := e.measure(checks)
	if err != nil {
		return err
	}
	return e.each(len(results), func(i int) error {
		r := results[i]
		inStage := slices.DeleteFunc(slices.Clone(baselines), func(b baseline) bool {
			return (b.dir == dirOf(r)) != (stage == ownStage)
		})
		recorded := outcomeIn(stage, r)
		outcome, err := e.remove(r.Name, inStage, recorded.Failed)
		if err != nil {
			return err
		}
		*recorded = outcome
		e.printf("%s %s: %v\n", stage, r.Name, outcome)
		return nil
	})
}

func (e *experiment) checksOf(stage string, results []*guard.Result) ([]*check, error) {
	switch stage {
	case seedStage:
		return e.seeds()
	case otherStage:
		return e.tests(slices.Concat(e.coreDirs, dependents))
	}
	dirs := map[string]bool{}
	for _, r := range results {
		dirs[dirOf(r)] = true
	}
	return e.tests(slices.Sorted(maps.Keys(dirs)))
}
