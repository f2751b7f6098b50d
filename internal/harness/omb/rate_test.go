package omb

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func TestRateIsLinearBetweenItsPoints(t *testing.T) {
	daily := mustWorkload(t, sampleWorkload+"producerRateList: [[22, 0, 100], [2, 0, 500], [08, 30, 500]]").Rate
	daily.Start = 22 * time.Hour
	for hour, want := range map[float64]float64{0: 100, 1: 200, 2: 300, 4: 500, 10.5: 500, 17.25: 300, 25: 200} {
		require.InDelta(t, want, daily.at(hour*3600), 1e-6, "hour %v", hour)
	}
	ramp := mustWorkload(t, sampleWorkload+"producerRateList: [[1, 10], [3, 30]]").Rate
	for minute, want := range map[float64]float64{0: 10, 2: 20, 3: 30, 5000: 30} {
		require.InDelta(t, want, ramp.at(minute*60), 1e-6, "minute %v", minute)
	}
}

func TestSchedulesAddUpToTheIntegralOfTheRate(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		const end = 4 * time.Second
		from, to := float64(rapid.IntRange(0, 500).Draw(t, "from")), float64(rapid.IntRange(0, 500).Draw(t, "to"))
		rate := Rate{points: []ratePoint{{0, from}, {end.Seconds(), to}}}
		producers := rapid.IntRange(1, 5).Draw(t, "producers")
		abandoned := time.Duration(rapid.Int64Range(0, int64(end)).Draw(t, "abandoned"))
		var records int64
		for i := range producers {
			s := newSchedule(rate, i, producers)
			for at, due := time.Duration(0), false; at < abandoned; {
				if at, due = s.next(); due && at < end {
					records++
				}
			}
			s.skipTo(end, func(_ time.Duration, n int64) { records += n })
		}
		require.InDelta(t, (from+to)/2*end.Seconds(), records, float64(producers)+3)
	})
}
