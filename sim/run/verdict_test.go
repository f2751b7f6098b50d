package run

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSweepEndsWithItsVerdict(t *testing.T) {
	const fail = "FAIL: seeds 1..2: "
	for name, c := range map[string]struct {
		second     *Result
		canary     bool
		says, last string
	}{
		"pass": {passed(2, 2, 10), true, "checked 20 operations", "PASS: seeds 1..2: 2 passed, 0 failed"},
		"failed seed": {&Result{Seed: 2, Failure: "Lost: x"}, true,
			"seed 2 failed: Lost: x\n  replay: weir sim run --seed 2\n", fail + "1 passed, 1 failed"},
		"interrupted": {nil, true, "interrupted: 1 seeds have no result", fail + "interrupted after 1 seeds"},
		"canary accepted": {passed(2, 2, 10), false, "the checkers are not working",
			fail + "the canary did not fail as it must"},
	} {
		t.Run(name, func(t *testing.T) {
			s := NewSummary(Range{1, 2}, false)
			s.Add(passed(1, 1, 10))
			if c.second != nil {
				s.Add(c.second)
			}
			s.Canary = &Canary{Seed: 1, Failed: c.canary}
			var brief, detailed strings.Builder
			require.NoError(t, s.WriteVerdict(&brief, false, false))
			require.NoError(t, s.WriteVerdict(&detailed, true, false))
			for _, out := range []string{brief.String(), detailed.String()} {
				require.True(t, strings.HasSuffix(out, "hash="+s.Hash().String()+"\n"+c.last+"\n"), out)
			}
			require.Contains(t, brief.String(), c.says)
			require.LessOrEqual(t, strings.Count(brief.String(), "\n"), 7)
			require.NotContains(t, brief.String(), "coverage probes")
			require.NotContains(t, brief.String(), "failed as expected")
			require.Contains(t, detailed.String(), "coverage probes")
			require.Equal(t, c.canary, strings.Contains(detailed.String(), "failed as expected"))
		})
	}
}
