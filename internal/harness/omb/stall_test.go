package omb

import (
	"context"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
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
	plan.Progress = func(Sample) { interrupt() }
	res, err := Run(ctx, plan, cluster)
	require.NoError(t, err)
	require.True(t, res.Interrupted)
	require.InDelta(t, 1000*res.Seconds, res.Publish.Count, 5, "every record that was due")
	require.GreaterOrEqual(t, res.Publish.Max, 990.0)
	require.Zero(t, res.Errors+res.Unsent+res.Acknowledged)
}

func TestARecordWithoutAResponseCountsInTheLatency(t *testing.T) {
	for err, count := range map[error]int64{
		syscall.ECONNREFUSED: 1, kgo.ErrRecordTimeout: 1, context.Canceled: 1, kerr.MessageTooLarge: 0,
	} {
		rec := &recorder{epoch: time.Now(), publish: latencies{run: newHistogram()}}
		rec.published(0, err)
		require.Equal(t, count, rec.publish.run.TotalCount(), err)
		require.EqualValues(t, 1, rec.total.errors)
	}
}

func TestEachCursorHasTheLatenciesOfItsOwnInterval(t *testing.T) {
	rec := &recorder{epoch: time.Now(), publish: latencies{run: newHistogram()}}
	often, seldom := rec.newCursor(), rec.newCursor()
	rec.observe(rec.publish, 0, 2*time.Millisecond)
	require.Equal(t, 2.0, rec.sample(often).PublishP99)
	rec.observe(rec.publish, 0, time.Millisecond)
	require.Equal(t, 2.0, rec.sample(seldom).PublishP99)
	require.Equal(t, 1.0, rec.sample(often).PublishP99)
}

func TestAnIntervalWithoutResponsesHasNoLatency(t *testing.T) {
	samples := []Sample{{Second: 1, PublishRate: 9, PublishP99: 5}, {Second: 2}, {Second: 3, PublishP99: 2000}}
	require.Equal(t, "1s pub 9/s p99 5.0ms, sub 0/s p99 -, backlog 0, errors 0", samples[0].String())
	report := Report{Clusters: []ClusterReport{{Rounds: []Result{{Samples: samples}}}}}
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
