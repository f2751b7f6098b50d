package server

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/controller/clustersettings"
)

func TestGivenFlagsTellASpelledOutDefaultFromAnOmittedOne(t *testing.T) {
	c, err := settings(t, "")
	require.NoError(t, err)
	cfg, err := c.node()
	require.NoError(t, err)
	require.Empty(t, cfg.GivenFlags)
	own := broker.Config{
		AutoCreate: cfg.AutoCreate, Partitions: cfg.DefaultPartitions, GroupInitialDelay: cfg.GroupInitialDelay,
		Groups: cfg.Groups, Retention: cfg.Retention, SettingValues: cfg.SettingValues,
	}
	require.Equal(t, clustersettings.Defaults(), own.SharedSettings())

	t.Setenv("WEIR_GROUP_OFFSET_RETENTION", "7d")
	c, err = settings(t, "retention: unlimited\ncleanup-policy: [compact, delete]\n", "--auto-create-topics", "--acls",
		"--upload-age=1s", "--acl-super-users=User:admin")
	require.NoError(t, err)
	require.Equal(t, []string{
		"acl-super-users", "acls", "auto-create-topics", "cleanup-policy", "group-offset-retention", "retention",
	}, slices.Sorted(maps.Keys(c.shared.texts())))
}

func TestSharedFlagsReachTheNode(t *testing.T) {
	const hour = 3_600_000
	for arg, want := range map[string]map[clustersettings.ID]int64{
		"--default-partitions=4":             {clustersettings.Partitions: 4},
		"--auto-create-topics=off":           {clustersettings.AutoCreate: 0},
		"--group-offset-retention=720h":      {clustersettings.OffsetRetention: 720 * hour},
		"--group-initial-rebalance-delay=0s": {clustersettings.InitialDelay: 0},
		"--retention=1d12h":                  {clustersettings.Retention: 36 * hour},
		"--retention=-1":                     {clustersettings.Retention: clustersettings.Unlimited},
		"--retention-bytes=2GiB":             {clustersettings.RetentionBytes: 2 << 30},
		"--retention-bytes=unlimited":        {clustersettings.RetentionBytes: clustersettings.Unlimited},
		"--transaction-max-timeout=1h":       {clustersettings.TransactionTimeout: hour},
		"--message-max-bytes=4MiB":           {clustersettings.MessageBytes: 4 << 20},
	} {
		c, err := settings(t, "", arg)
		require.NoError(t, err)
		cfg, err := c.node()
		require.NoError(t, err)
		require.Equal(t, want, cfg.SettingValues, arg)
	}
}

func TestInvalidSharedFlagsAreNamed(t *testing.T) {
	for _, bad := range []string{
		"--default-partitions=0", "--group-offset-retention=1s", "--group-initial-rebalance-delay=-1s",
		"--group-min-session-timeout=0s", "--group-max-session-timeout=1s", "--group-consumer-session-timeout=0s",
		"--group-consumer-heartbeat-interval=45s", "--transaction-max-timeout=25d", "--transaction-max-timeout=3600000",
		"--message-max-bytes=2GiB", "--cleanup-policy=shred", "--compaction-min-dirty-ratio=NaN",
	} {
		_, err := settings(t, "", bad)
		flag, _, _ := strings.Cut(bad, "=")
		require.ErrorContains(t, err, flag)
	}
	for _, bad := range []string{
		"--retention=7", "--retention=0", "--retention=-7d", "--retention=7days", "--retention=999999d",
		"--retention=1us", "--retention=6M", "--retention-bytes=0", "--retention-bytes=much",
	} {
		_, err := settings(t, "", bad)
		require.ErrorContains(t, err, "or unlimited", bad)
	}
}
