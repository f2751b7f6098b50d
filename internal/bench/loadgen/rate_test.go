package loadgen

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func TestSchedulesAddUpToTheIntegralOfTheRate(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		const end = 4 * time.Second
		from, to := float64(rapid.IntRange(0, 500).Draw(t, "from")), float64(rapid.IntRange(0, 500).Draw(t, "to"))
		rate := Rate{Points: []RatePoint{{0, from}, {end.Seconds(), to}}}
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

// In a Poisson process, a share of 1-1/e of the gaps is shorter than their mean.
func TestARandomScheduleKeepsItsRateWithUnevenGaps(t *testing.T) {
	const rate, end = 50, 200 * time.Second
	s := newSchedule(Rate{Points: []RatePoint{{0, rate}}, Random: true}, 0, 1)
	var records, shortGaps float64
	for last := time.Duration(0); last < end; {
		if at, due := s.next(); due {
			if at-last < time.Second/rate {
				shortGaps++
			}
			records++
			last = at
		}
	}
	require.InEpsilon(t, rate*end.Seconds(), records, 0.03)
	require.InDelta(t, 0.632, shortGaps/records, 0.02)
}
