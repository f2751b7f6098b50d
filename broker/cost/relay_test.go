package cost_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/cost"
	"github.com/weirmq/weir/broker/cost/costfile"
)

func TestRelayObjectsPayFromTheRateThatThePricesGive(t *testing.T) {
	const interval = 100 * time.Millisecond
	usd := costfile.USDPrices()
	// Ten PUTs and 25 GETs cost 0.00006 USD a second, which buys 0.003 GiB between zones.
	require.InDelta(t, 0.003*cost.GiB, usd.RelayBreakEven(interval), 1)
	require.InDelta(t, 0.0003*cost.GiB, usd.RelayBreakEven(time.Second), 1)
	require.Less(t, costfile.CNYPrices().RelayBreakEven(interval), usd.RelayBreakEven(interval))
	require.Zero(t, usd.ScaleRequests(0).RelayBreakEven(interval))
	require.EqualValues(t, int64(cost.RelayNever), usd.ScaleRequests(100).RelayBreakEven(interval))
	usd.CrossZone = 0
	require.EqualValues(t, int64(cost.RelayNever), usd.RelayBreakEven(interval))
}
