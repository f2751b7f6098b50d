package stats

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
)

func TestLogLimiterCountsWhatItOmits(t *testing.T) {
	limiter := LogLimiter{Lines: 10, Interval: time.Second}
	now := host.Time(1)
	for i := range 15 {
		_, ok := limiter.Admit(now)
		require.Equal(t, i < 10, ok)
	}
	omitted, ok := limiter.Admit(now.Add(time.Second))
	require.True(t, ok)
	require.EqualValues(t, 5, omitted)
}
