package server

import (
	"testing"

	"github.com/stretchr/testify/require"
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
