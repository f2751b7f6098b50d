package report

import (
	"fmt"
	"strings"

	"github.com/weirmq/weir/sim/run"
)

// verdict is the report in a few sentences: what the sweeps came to, and whatever any other part found.
func verdict(e *Evidence) string {
	if len(parts(e)) == 0 {
		return "No sweep was recorded: nothing below is evidence."
	}
	said := []string{sweep("standalone runs", e.Sweep), sweep("cluster runs", e.Clusters)}
	for _, part := range found(e) {
		if part.n > 0 {
			said = append(said, part.what+": "+count(part.n)+".")
		}
	}
	return strings.Join(said, " ")
}

// sweep is what the sweep over one kind of world came to.
func sweep(worlds string, s *run.SweepFile) string {
	switch {
	case s == nil:
		return "No sweep over " + worlds + " was recorded."
	case s.Canary != nil && !s.Canary.Failed:
		return "The canary was not detected in " + worlds + ": the results of that sweep are invalid."
	}
	cut := interrupted(s)
	unmet := len(s.Idle)
	if demanded(s) {
		unmet += len(s.Unmet)
	}
	if len(s.Failed) > 0 || unmet > 0 || s.Verdicts.Unknown > 0 {
		return fmt.Sprintf("%s: seeds that failed: %s, unmet coverage requirements: %s, histories without a verdict: %s.%s",
			capital(worlds), count(len(s.Failed)), count(unmet), count(s.Verdicts.Unknown), cut)
	}
	if demanded(s) {
		return capital(worlds) + ": every seed passed, every history was decided, every coverage requirement was met." + cut
	}
	return fmt.Sprintf("%s: every seed passed, every history was decided. Fault coverage is enforced only "+
		"for sweeps of at least %s seeds.%s", capital(worlds), count(run.SweepDemands.From), cut)
}

func capital(s string) string { return strings.ToUpper(s[:1]) + s[1:] }

// missing is how many seeds of a sweep have no result.
func missing(s *run.SweepFile) int {
	r, err := run.ParseRange(s.Seeds)
	if err != nil {
		return 0
	}
	return max(0, r.Len()-s.Count)
}

func interrupted(s *run.SweepFile) string {
	if n := missing(s); n > 0 {
		return " That sweep was interrupted: " + count(n) + plural(n, " seed") + " of " + s.Seeds + " were not run."
	}
	return ""
}

// finding is how much a part found.
type finding struct {
	what string
	n    int
}

// found counts what the parts other than the sweeps found.
func found(e *Evidence) []finding {
	var list []finding
	if e.Check != nil {
		list = append(list, finding{"Violations in the longest history", e.Check.Found})
	}
	if e.Mutants != nil {
		list = append(list, finding{"Mutants that were not found", len(e.Mutants.Mutants) - e.Mutants.Found})
	}
	if e.Models != nil {
		list = append(list, finding{"Claims about models that were contradicted", e.Models.Wrong})
	}
	if e.Jepsen != nil {
		list = append(list, finding{"Violations and failures on a cluster of real processes",
			e.Jepsen.Found + len(e.Jepsen.Failures)})
	}
	fuzz := 0
	for _, f := range e.Fuzz {
		if !f.Passed {
			fuzz++
		}
	}
	return append(list, finding{"Fuzz targets with a finding", fuzz})
}
