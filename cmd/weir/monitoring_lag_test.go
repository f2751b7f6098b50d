//go:build integration

package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/cmd/weir/internal/clitest"
)

// lagTest is a unit test of promtool.
const lagTest = `rule_files: [%q]
tests:
  - interval: 1m
    input_series:
      - {series: 'weir_group_lag%[2]s', values: %[3]q}
      - {series: 'weir_group_max_partition_lag%[2]s', values: %[3]q}
      - {series: 'weir_group_progress%[2]s', values: %[4]q}
      - {series: 'weir_group_assigned%[2]s', values: %[5]q}
    promql_expr_test:
      - expr: count(ALERTS{alertname="WeirConsumerStalled",alertstate="firing"}) or vector(0)
        eval_time: 20m
        exp_samples: [{value: %[6]d}]
`

func TestTheAlertForAStalledConsumer(t *testing.T) {
	promtool, err := exec.LookPath("promtool")
	if err != nil {
		promtool = "../../bin/promtool"
	}
	rules, err := filepath.Abs(filepath.Join("../..", clitest.AlertsFile))
	require.NoError(t, err)
	for _, c := range []struct {
		name, kind, lag, progress, assigned string
		alerts                              int
	}{
		{"never commits", "classic", "10+5x20", "0x20", "1x20", 1},
		{"never commits, behind retention", "consumer", strings.Repeat("900 950 700 ", 7), "0x20", "1x20", 1},
		{"never commits, and rebalances", "classic", "50x16 stale 50x2", "0x16 stale 0x2", "1x16 stale 1x2", 1},
		{"dead on a quiet topic", "classic", "1x20", "400x20", "0x20", 1},
		{"a dead share group", "share", "3x20", "400x20", "0x20", 1},
		{"slow but steady", "classic", "500x20", "400+1x20", "1x20", 0},
		{"caught up", "classic", "0x20", "400x20", "0x20", 0},
		{"just woken by a record", "classic", "0x13 2x6", "400x20", "1x20", 0},
		{"behind by a transaction marker", "classic", "1x20", "400x20", "1x20", 0},
		{"delayed messages", "queue", "5x20", "0x20", "0x20", 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			labels := fmt.Sprintf(`{job="weir",group="g",topic="t",type=%q}`, c.kind)
			file := filepath.Join(t.TempDir(), "test.yaml")
			test := fmt.Appendf(nil, lagTest, rules, labels, c.lag, c.progress, c.assigned, c.alerts)
			require.NoError(t, os.WriteFile(file, test, 0o600))
			out, err := exec.CommandContext(t.Context(), promtool, "test", "rules", file).CombinedOutput()
			require.NoError(t, err, "put promtool on PATH, or run make bin/promtool\n%s", out)
		})
	}
}
