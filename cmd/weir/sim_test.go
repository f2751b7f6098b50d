package main

import (
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/mutant"
)

func TestSimCommandsRefuseWhatTheyCannotRun(t *testing.T) {
	for _, c := range []struct {
		args []string
		says string
	}{
		{[]string{"sweep", "--seeds", "20..1"}, "the last is below the first"},
		{[]string{"sweep", "--seeds", "all"}, "give them as A..B"},
		{[]string{"run", "--seed", "-1"}, "invalid argument"},
		{[]string{"run", "7"}, "unknown command"},
		{[]string{"run", "--load", "M"}, "the only one is S"},
		{[]string{"sweep", "--load", "M"}, "the only one is S"},
		{[]string{"sweep", "--load", "S", "--cluster"}, "load S is of one node"},
		{[]string{"shrink", "--load", "S", "--cluster"}, "load S is of one node"},
		{[]string{"swep"}, "unknown command"},
		{[]string{"sweep", "--jobs", "0"}, "one at least"},
		{[]string{"run", "--first", "9", "--last", "3"}, "the last is below the first"},
		{[]string{"report", "--from", "nowhere"}, "--from: stat nowhere"},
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
	require.ErrorContains(t, checkPlanted("ack-befor-sync"), "no such planted bug")
	require.Equal(t, mutant.Enabled, checkPlanted("ack-before-sync") == nil)
}
