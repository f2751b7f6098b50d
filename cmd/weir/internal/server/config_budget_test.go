package server

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/cost/costfile"
	"github.com/weirmq/weir/wal/objectwal"
)

func TestOnlyAStoreWithRequestFeesHasADefaultBudget(t *testing.T) {
	free := filepath.Join(t.TempDir(), "free.yaml")
	table := strings.Replace(costfile.USDPricesYAML, "\nput-per-1000: 0.005", "\nput-per-1000: 0", 1)
	require.NoError(t, os.WriteFile(free, []byte(table), 0o600))
	for _, c := range []struct {
		bucket bool
		flag   string
		want   time.Duration
	}{
		{true, "--prices=usd", DefaultLinger},
		{true, "--prices=" + free, objectwal.NoLinger},
		{false, "--prices=usd", objectwal.NoLinger},
		{false, "--wal-linger=100ms", DefaultLinger},
		{false, "--wal-linger=1s", time.Second},
	} {
		s, err := settings(t, "", "--wal=object", c.flag)
		require.NoError(t, err, c)
		cfg, err := s.node()
		require.NoError(t, err, c)
		s.walInBucket = c.bucket
		require.NoError(t, s.walCommit.apply(nil, &s, &cfg), c)
		require.Equal(t, c.want, cfg.WALLinger, c)
	}
}

func TestBudgetsWithoutEffectAreRefused(t *testing.T) {
	for flags, want := range map[string]string{
		"--wal-budget=25": "applies only with --wal object",
		"--wal=object --wal-budget=25 --wal-linger=100ms": "remove --wal-linger",
		"--prices=eur": "--prices: reading the price table",
	} {
		_, err := settings(t, "", strings.Fields(flags)...)
		require.ErrorContains(t, err, want, flags)
	}
}

func TestZoneRoutingDecidesByThePriceTable(t *testing.T) {
	const interval = 100 * time.Millisecond
	for flags, want := range map[string]int64{
		"":              costfile.USDPrices().RelayBreakEven(interval),
		" --prices cny": costfile.CNYPrices().RelayBreakEven(interval),
		" --prices cny --zone-routing-min-rate 2MiB":               2 << 20,
		" --zone-routing-min-rate auto --zone-routing-interval 1s": costfile.USDPrices().RelayBreakEven(time.Second),
	} {
		require.Equal(t, want, zonedNode(t, "", routingArgs+flags).Zones.Routing.MinRate, flags)
	}
}
