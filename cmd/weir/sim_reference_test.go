package main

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
