package main

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestGroupFlags(t *testing.T) {
	c, err := settings(t, "", "--default-partitions=4", "--group-offset-retention=720h",
		"--group-initial-rebalance-delay=0s")
	require.NoError(t, err)
	cfg, err := c.node()
	require.NoError(t, err)
	require.EqualValues(t, 4, cfg.DefaultPartitions)
	require.Equal(t, 720*time.Hour, cfg.Groups.OffsetRetention)
	require.Zero(t, cfg.GroupInitialDelay)

	for _, bad := range []string{
		"--default-partitions=0", "--group-offset-retention=1s", "--group-initial-rebalance-delay=-1s",
		"--group-min-session-timeout=0s", "--group-max-session-timeout=1s",
		"--group-consumer-session-timeout=0s", "--group-consumer-heartbeat-interval=30s",
	} {
		_, err := settings(t, "", bad)
		flag, _, _ := strings.Cut(bad, "=")
		require.ErrorContains(t, err, flag)
	}
}
