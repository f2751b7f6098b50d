// Package examples_test checks what the examples promise: seeds find each bug, the printed command replays it, and
// each fix passes. It runs go test as a user does, in this module, which sees weir only from outside.
package examples_test

import (
	"os/exec"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

func shell(t *testing.T, command string) (string, error) {
	output, err := exec.CommandContext(t.Context(), "sh", "-c", command).CombinedOutput()
	return string(output), err
}

func TestSeedsFindEachBugAndTheCommandReplaysIt(t *testing.T) {
	for _, c := range []struct{ example, symptom, cause string }{
		{"idempotence", `Not equal`, `1 of \d+:\s+\S+ +FAULT`},
		{"commit", `order-\d+ was never shipped`, `shipper-1 +is killed`},
		{"sink", `event-\d+ was never stored`, `[12] of \d+:(\s+\S+ +FAULT.*)?\s+\S+ +FAULT \d+ +sink is killed`},
		{"worker", `these jobs have no result`, `[12] of \d+:\s+\S+ +FAULT`},
	} {
		t.Run(c.example, func(t *testing.T) {
			report, err := shell(t, "go test ./"+c.example+" -bug")
			require.Error(t, err, report)
			require.Regexp(t, c.symptom, report)
			require.Regexp(t, c.cause, report)

			command := regexp.MustCompile(`WEIRTEST_SEED=\d+ WEIRTEST_FAULTS=\S+ go test .*`).FindString(report)
			require.NotEmpty(t, command, report)
			replay, err := shell(t, command)
			require.Error(t, err, replay)
			require.Regexp(t, c.symptom, replay)
		})
	}
}
