package zoneroute

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
)

func TestABrokerIsLightUntilItCarriesHalfTheMinimumRate(t *testing.T) {
	type phase struct {
		length time.Duration
		rate   int64
		light  bool // at its end
	}
	for name, test := range map[string]struct {
		minRate int64
		phases  []phase
	}{
		"always relaying": {0, []phase{{time.Second, 0, false}, {time.Hour, 0, false}}},
		"just below":      {1000, []phase{{time.Second, 499, true}, {time.Hour, 499, true}}},
		"a short burst":   {1000, []phase{{time.Second, 4000, true}, {time.Minute, 0, true}}},
		"a peak": {1000, []phase{
			{10 * time.Second, 500, false}, {9 * time.Minute, 0, false}, {time.Minute, 0, true},
		}},
		"a load that comes back": {1000, []phase{
			{time.Minute, 600, false}, {9 * time.Minute, 0, false}, {time.Minute, 600, false}, {9 * time.Minute, 0, false},
		}},
	} {
		l := load{minRate: test.minRate}
		var now host.Time
		var bytes int64
		for i, p := range test.phases {
			for range p.length / time.Second {
				now = now.Add(time.Second)
				bytes += p.rate
				l.sample(now, func() int64 { return bytes })
			}
			require.Equal(t, p.light, l.isLight(now), "%s, phase %d", name, i)
		}
	}
}
