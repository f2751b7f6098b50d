package run

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/workload"
)

func TestAFailureNamesOnlyCommandsThatRepeatIt(t *testing.T) {
	for _, c := range []struct {
		r    Result
		says string
	}{
		{Result{}, "replay: weir sim run --seed 0\n    or: go test ./sim -run TestSeeds -seed 0\n"},
		{Result{File: "p.json"}, "p.json failed: lost\nreplay: weir sim replay p.json\n"},
		{Result{Settings: &workload.Settings{Load: "S"}}, "replay: weir sim run --load S --seed 0\n"},
	} {
		var b strings.Builder
		c.r.Failure = "lost"
		require.NoError(t, c.r.Write(&b))
		require.Contains(t, b.String(), c.says+"operations:")
	}
}

func TestARunThatEndedBeforeItsLogsWereReadIsNotJudged(t *testing.T) {
	produce := check.Op{Kind: check.Produce, Outcome: check.OK, Partition: check.Partition{Topic: "t"},
		Values: []check.Value{1}}
	for _, c := range []struct {
		ops          []check.Op
		oracle, says string
	}{
		{nil, "", "cannot be checked"},
		{[]check.Op{produce}, "online:AckedDurable", "failed with online:AckedDurable"},
	} {
		dir := t.TempDir()
		require.NoError(t, check.Save(folder(dir), &check.History{Ops: c.ops}, check.Meta{Note: c.oracle}, &check.Verdict{}))
		_, err := LoadHistory(dir)
		require.ErrorContains(t, err, c.says)
	}
}
