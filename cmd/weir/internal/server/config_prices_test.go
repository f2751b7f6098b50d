package server

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/node"
)

func TestAdviceQuotesTheGivenPrices(t *testing.T) {
	var s priceSettings
	require.Zero(t, s.forAdvice(false))
	s.file = "usd"
	require.NoError(t, s.validate(nil))
	s.table.Currency = "EUR"
	s.table.WALStore.Given = true
	s.table.WALStore.Put = 2 * s.table.Put
	require.Equal(t, "EUR", s.forAdvice(false).Currency)
	require.InDelta(t, 13.14, s.forAdvice(false).PerMonth, 0.01)
	require.InDelta(t, 26.28, s.forAdvice(true).PerMonth, 0.01)
}

func TestANodeReportsItsPricesOnItsMachine(t *testing.T) {
	for _, c := range []struct{ file, machine, want string }{
		{"", "", "USD r6i.large"},
		{"", "T4G.small", "USD t4g.small"},
		{"cny", "", "CNY "},
	} {
		s := priceSettings{file: c.file, machine: c.machine}
		var cfg node.Config
		require.NoError(t, s.validate(nil))
		require.NoError(t, s.configure(nil, &cfg))
		require.Equal(t, c.want, cfg.Prices.Currency+" "+cfg.Prices.Machine)
	}
	unknown := priceSettings{machine: "t4g.smal"}
	require.ErrorContains(t, unknown.validate(nil), `--machine "t4g.smal" is not in the price table; choose one of`)
}
