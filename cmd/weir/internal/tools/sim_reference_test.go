package tools

import (
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSimReferenceRefusesBadFlagsBeforeItRuns(t *testing.T) {
	file := filepath.Join(t.TempDir(), "prices.yaml")
	require.NoError(t, os.WriteFile(file, []byte("currency: CNY\nspot-per-hour: cheap\n"), 0o600))
	for want, args := range map[string][]string{
		"--controller-capacity NaN": {"--controller-capacity", "NaN"},
		"--byte-scale 3":            {"--byte-scale", "3"},
		"realistic or plain":        {"--store", "s3"},
		"one of r6i.large, ":        {"--prices", "usd", "--machine", "m5.large"},
		"quick or slow":             {"--cloud", "fast"},
		"--boot 1h0m0s":             {"--cloud", "slow", "--boot", "1h"},
		"step or skewed":            {"--workload", "stepp"},
		"--workload: " + file:       {"--workload", file},
		"its own period":            {"--short", "--to", "01:00"},
		`--from: "9"`:               {"--from", "9"},
		"before --to 08:00":         {"--from", "09:00", "--to", "08:00"},
		"--scale-schedule: ":        {"--scale-schedule", "9-17=3"},
		"spot-per-hour":             {"--prices", file},
		"--out: ":                   {"--out", file},
	} {
		cmd := rootCommand()
		cmd.SetArgs(append([]string{"sim", "reference"}, args...))
		cmd.SetOut(io.Discard)
		cmd.SetErr(io.Discard)
		require.ErrorContains(t, cmd.Execute(), want)
	}
}
