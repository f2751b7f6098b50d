//go:build languages

package examples_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

// These need weir, pytest with python/requirements.txt, and Maven. Run them with make verify-dev-run.
func TestFiveSeedsFindTheDoubleChargeAndTheFixPassesThem(t *testing.T) {
	for directory, command := range map[string]string{
		"python": "python3 -m pytest -q -p no:cacheprovider", "java": "mvn -q -B test",
	} {
		t.Run(directory, func(t *testing.T) {
			run := func(bug string, seed int) (string, error) {
				return shell(t, fmt.Sprintf("cd %s && %s weir dev run --seed %d -- %s", directory, bug, seed, command))
			}
			var report string
			var err error
			for seed := 1; seed <= 5 && err == nil; seed++ {
				report, err = run("BUG=1", seed)
			}
			require.Error(t, err)
			require.Regexp(t, `(?s)Assertion.*FAULT`, report)

			for seed := 1; seed <= 5; seed++ {
				report, err := run("", seed)
				require.NoError(t, err, report)
			}
		})
	}
}
