package tools

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/node"
)

func TestCostEstimateBillsTheChosenCommitPolicy(t *testing.T) {
	args := []string{"estimate", referenceWorkloadFile, "--wal=object", "--prices=cny"}
	adaptive := runCostJSON[estimateReport](t, args...)
	immediate := runCostJSON[estimateReport](t, append(args, "--wal-commit=immediate")...)
	amounts := map[string]float64{}
	for _, c := range adaptive.WALPolicies {
		amounts[c.Policy] = c.Amount
	}
	require.Greater(t, amounts["immediate"], 10*amounts["adaptive"])
	require.InEpsilon(t, amounts["immediate"]-amounts["adaptive"], immediate.Weir.Total-adaptive.Weir.Total, 1e-6)

	unlimited := runCostJSON[estimateReport](t, append(args, "--wal-budget=none")...)
	require.InEpsilon(t, immediate.Weir.Total, unlimited.Weir.Total, 1e-6)
	higher := runCostJSON[estimateReport](t, append(args, "--wal-budget=25")...)
	require.InEpsilon(t, amounts["rate=25"]-amounts["adaptive"], higher.Weir.Total-adaptive.Weir.Total, 1e-3)

	out, err := runWeir(append([]string{"cost"}, append(args, "--wal-commit=delay=7ms")...)...)
	require.NoError(t, err)
	require.Regexp(t, `\ndelay=7ms [ .\d]+ in this bill\n`, out)

	for flag, want := range map[string]string{
		"--wal-put-time=0s": "--wal-put-time 0s: must be between",
		"--wal-budget=0":    "expected auto, none, or PUTs a second",
		"--wal-linger=1s":   "--wal-linger 1s applies only to --wal-commit adaptive",
	} {
		_, err := runWeir("cost", "estimate", referenceWorkloadFile, "--wal=object", "--wal-commit=immediate", flag)
		require.ErrorContains(t, err, want)
	}
}

func TestCostOfAnObjectWALListsTheCommitPolicies(t *testing.T) {
	_, addr := startMeteredNode(t, func(c *node.Config) { c.ObjectWAL = true })
	out, err := runWeir("cost", "--http", addr, "--duration", "100ms")
	require.NoError(t, err)
	require.Regexp(t, `\nadaptive [ .\d]+ measured\n`, out)
	require.Contains(t, out, "\nimmediate ")
}
