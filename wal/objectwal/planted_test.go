//go:build mutants

package objectwal_test

import (
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/fault/mutant"
	"github.com/weirmq/weir/fault/mutant/mutanttest"
)

// TestEachPlantedBugIsFound runs the worlds once more for each of them, in a process of its own.
func TestEachPlantedBugIsFound(t *testing.T) {
	mutanttest.RequireOverlay(t)
	const test = "TestWhatWasAcknowledgedOutlivesItsWriter"
	for _, b := range mutant.ObjectWAL() {
		t.Run(string(b.ID), func(t *testing.T) {
			cmd := exec.Command(os.Args[0], "-test.run=^"+test+"$")
			cmd.Env = append(os.Environ(), "WEIR_MUTANT="+string(b.ID))
			out, err := cmd.CombinedOutput()
			var exit *exec.ExitError
			require.ErrorAs(t, err, &exit, "not found: %s\n%s", b.What, out)
			require.Contains(t, string(out), "--- FAIL: "+test, "the process ended with %v", exit)
			t.Logf("%s", out)
		})
	}
}

func TestEachCoveredBugIsFound(t *testing.T) { mutanttest.EachIsFound(t, "wal/objectwal") }
