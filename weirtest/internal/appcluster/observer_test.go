package appcluster

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/sim/timeline"
	"github.com/weirmq/weir/sim/timeline/pagetest"
)

func TestAnObserverSeesACrashAndChangesNoRun(t *testing.T) {
	const (
		step    = 10 * time.Millisecond
		crashAt = time.Second
		end     = 5 * time.Second
	)
	run := func(isObserved bool) (hash uint64, _ *Observer) {
		c, err := Start(Config{Seed: 1, Brokers: 2})
		require.NoError(t, err)
		defer func() { require.NoError(t, c.World.Close()) }()
		observer := c.NewObserver()
		for at := time.Duration(0); at < end; at += step {
			if at == crashAt {
				c.brokers[0].crash()
			}
			if isObserved {
				observer.Look(at)
			}
			require.NoError(t, c.World.RunUntil(c.World.Now().Add(step)))
		}
		return c.World.Hash(), observer
	}
	plain, _ := run(false)
	observed, observer := run(true)
	require.Equal(t, plain, observed)

	chart := &timeline.Chart{Whole: timeline.Period{To: end}}
	observer.Recording.Draw(chart, func(string, int64, int64) []string { return nil })
	require.Equal(t, crashAt, chart.Lane(timeline.Nodes, "broker1").Items[0].To)
	require.Contains(t, pagetest.Styles(chart.Lane(timeline.Nodes, "broker1")), timeline.Death)
	require.NotContains(t, pagetest.Styles(chart.Lane(timeline.Nodes, "broker2")), timeline.Death)
}
