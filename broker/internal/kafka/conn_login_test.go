package kafka

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/host"
)

func TestFailedLoginsAreLoggedAtALimitedRate(t *testing.T) {
	var limiter logLimiter
	now := host.Time(1)
	for i := range loginLogsPerSecond + 5 {
		_, ok := limiter.admit(now)
		require.Equal(t, i < loginLogsPerSecond, ok)
	}
	suppressed, ok := limiter.admit(now.Add(time.Second))
	require.True(t, ok)
	require.Equal(t, 5, suppressed)
}
