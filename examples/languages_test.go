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
			run := func(bug string) (string, error) {
				return shell(t, fmt.Sprintf("cd %s && %s weir dev run --seeds 1..5 -- %s", directory, bug, command))
			}
			report, err := run("BUG=1")
			require.Error(t, err)
			require.Regexp(t, `(?s)Assertion.*FAULT`, report)

			report, err = run("")
			require.NoError(t, err, report)
		})
	}
}
