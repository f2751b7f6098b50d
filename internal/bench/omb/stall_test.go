package omb

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/bench/loadgen"
)

// The server never responds, and the run is interrupted after a second. Only 40 records were sent by then.
func TestAnInterruptionDoesNotHideAStall(t *testing.T) {
	t.Parallel()
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	cluster, gate := withGate(startCluster(t, "a"))
	plan := shortPlan(t, time.Hour, 0)
	plan.InFlight = 10
	plan.OnLoad = func() func() {
		gate.Lock()
		return gate.Unlock
	}
	plan.Progress = func(loadgen.Sample) { interrupt() }
	res, err := Run(ctx, plan, cluster)
	require.NoError(t, err)
	require.True(t, res.Interrupted)
	require.InDelta(t, 1000*res.Seconds, res.Publish.Count, 5, "every record that was due")
	require.GreaterOrEqual(t, res.Publish.Max, 990.0)
	require.Zero(t, res.Errors+res.Unsent+res.Acknowledged)
}

func TestAnIntervalWithoutResponsesHasNoLatency(t *testing.T) {
	samples := []loadgen.Sample{{Second: 1, PublishRate: 9, PublishP99: 5}, {Second: 2}, {Second: 3, PublishP99: 2000}}
	require.Equal(t, "1s pub 9/s p99 5.0ms, sub 0/s p99 -, backlog 0, errors 0", samples[0].String())
	report := Report{Clusters: []ClusterReport{{Rounds: []loadgen.Result{{Samples: samples}}}}}
	plotted := map[string][]point{}
	for _, c := range report.charts() {
		plotted[c.Title] = c.Series[0].values
	}
	require.Equal(t, []point{{1, 5}, {3, 2000}}, plotted["Publish latency p99, ms"])
	require.Len(t, plotted["Published, records/s (dashed: target)"], 3)
}

func TestNamesLoseTheirControlCharacters(t *testing.T) {
	const name = `name: "a\e[2J\nb"`
	driver, err := ParseDriver([]byte(name))
	require.NoError(t, err)
	require.Equal(t, "a [2J b", driver.Name)
	_, fields, _ := strings.Cut(strings.TrimSpace(sampleWorkload), "\n")
	require.Equal(t, "a [2J b", mustWorkload(t, name+"\n"+fields).Name)
}

func TestADriverFileIsNotTakenForAWorkload(t *testing.T) {
	for _, text := range []string{sampleDriver, "commonConfig: password: hunter2"} {
		_, err := parseWorkload(text)
		require.EqualError(t, err, "w.yaml: this is a driver file; give the workload file first")
	}
}
