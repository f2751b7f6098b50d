package tools

import (
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/fault/mutant"
)

func TestSimCommandsRefuseWhatTheyCannotRun(t *testing.T) {
	for _, c := range []struct {
		args []string
		says string
	}{
		{[]string{"sweep", "--seeds", "20..1"}, "less than"},
		{[]string{"sweep", "--seeds", "all"}, "expected A..B"},
		{[]string{"run", "--seed", "-1"}, "invalid argument"},
		{[]string{"run", "7"}, "unknown command"},
		{[]string{"run", "--load", "M"}, "the only one is S"},
		{[]string{"sweep", "--load", "M"}, "the only one is S"},
		{[]string{"sweep", "--load", "S", "--cluster"}, "load S is single-node"},
		{[]string{"shrink", "--load", "S", "--cluster"}, "load S is single-node"},
		{[]string{"swep"}, "unknown command"},
		{[]string{"sweep", "--jobs", "0"}, "at least 1"},
		{[]string{"sweep", "--for", "0s"}, "must be positive"},
		{[]string{"sweep", "--require-coverage", "--seeds", "1..39"}, "at least 40 seeds"},
		{[]string{"sweep", "--require-coverage", "--seeds", "1..40", "--for", "1m"}, "neither --for nor --load"},
		{[]string{"run", "--first", "9", "--last", "3"}, "less than"},
		{[]string{"report", "--from", "nowhere"}, "--from: stat nowhere"},
		{[]string{"report", "quick", "--for", "0s"}, "must be positive"},
		{[]string{"report", "quick", "--jobs", "0"}, "at least 1"},
		{[]string{"report", "quick", "--seeds", "1..2"}, "give both"},
		{[]string{"report", "quick", "--seeds", "1..2", "--cluster-seeds", "x"}, "--cluster-seeds: seeds"},
		{[]string{"report", "quick", "--seeds", "1", "--cluster-seeds", "1", "--for", "1m"}, "run to their end"},
	} {
		cmd := rootCommand()
		cmd.SetArgs(append([]string{"sim"}, c.args...))
		cmd.SetOut(io.Discard)
		cmd.SetErr(io.Discard)
		require.ErrorContains(t, cmd.Execute(), c.says, c.args)
	}
}

func TestAPlantedBugThatWouldNotBeOnIsRefused(t *testing.T) {
	require.NoError(t, checkPlanted(""))
	require.ErrorContains(t, checkPlanted("ack-befor-sync"), "unknown mutant")
	require.Equal(t, mutant.Enabled, checkPlanted("ack-before-sync") == nil)
}

func TestSimMutantsNeedsTheOverlay(t *testing.T) {
	cmd := simMutantsCommand()
	want := "make bin/weir-mutants"
	if mutant.Enabled {
		want = "unknown mutant"
	}
	require.ErrorContains(t, cmd.RunE(cmd, []string{"ack-befor-sync"}), want)
}
