package weirtest

import (
	"errors"
	"testing"

	"github.com/weirmq/weir/sim/cluster"
	"github.com/weirmq/weir/sim/timeline/seedpage"
	"github.com/weirmq/weir/sim/workload"
)

// errScenario stands for a failure whose message only package testing has.
var errScenario = &workload.OracleError{
	Oracle: seedpage.ScenarioOracle, Err: errors.New("the scenario has failed; the output of go test has its message"),
}

// runWithPage runs a scenario's seed, and names its page if a checker or the scenario itself fails. Every seed is
// recorded, because a second run of the scenario would repeat its assertions and whatever else it does.
func runWithPage(t testing.TB, o workload.Options, scenario func(*cluster.Script) error) *workload.Result {
	t.Helper()
	var failed *workload.Result
	defer func() { // also after t.Fatal or a panic in the scenario
		t.Helper()
		if failed != nil {
			page := seedpage.New(failed, replayCommand(t.Name(), o.Seed))
			page.Title = t.Name() + ", " + page.Title
			t.Logf("weirtest: %s", page.WriteTemp())
		}
	}()
	o.Record = true
	result := cluster.RunScript(o, func(script *cluster.Script) error {
		hasReturned := false
		defer func() { // before the world ends
			if t.Failed() || !hasReturned && !t.Skipped() {
				failed = script.Abandon(errScenario)
			}
		}()
		err := scenario(script)
		hasReturned = true
		return err
	})
	if result.Err != nil {
		failed = result
	}
	return result
}
