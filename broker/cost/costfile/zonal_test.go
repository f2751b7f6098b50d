package costfile

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/cost"
)

func TestMissingZonalPricesAreThoseOfTheOtherStores(t *testing.T) {
	const walStore = "wal-store-put-per-1000: 1\nwal-store-upload-per-gib: 2\n"
	const zonal = "zonal-store-put-per-1000: 0\nzonal-store-storage-per-gib-month: 3\n"
	for keys, want := range map[string]cost.ZonalPrices{
		"":               {Put: 0.005, Get: 0.0004},
		walStore:         {Given: true, Put: 1, Get: 0.0004, Upload: 2},
		zonal:            {Given: true, Get: 0.0004, Storage: 3},
		walStore + zonal: {Given: true, Get: 0.0004, Upload: 2, Storage: 3},
	} {
		p, err := ParsePrices("p.yaml", []byte(pricesText+keys))
		require.NoError(t, err)
		require.Equal(t, want, p.EffectiveZonal(), keys)
	}
	_, err := ParsePrices("p.yaml", []byte(pricesText+"zonal-store-get-per-1000: -1"))
	require.ErrorContains(t, err, "zonal-store-get-per-1000")
}
