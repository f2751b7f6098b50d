package restore

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyZonalKeysBeforeAWideGapAreLeftovers(t *testing.T) {
	for name, c := range map[string]struct{ bucket, zonal, want []uint64 }{
		"no keys":                  {},
		"keys in both":             {[]uint64{5, 7}, []uint64{4, 5, 6}, []uint64{4, 5, 6, 7}},
		"a late PUT after the end": {nil, []uint64{4, 5, 36}, []uint64{4, 5, 36}},
		"leftovers":                {[]uint64{500}, []uint64{4, 5, 200, 501}, []uint64{500, 501}},
		"the bucket's are kept":    {[]uint64{3}, []uint64{4, 500}, []uint64{3, 500}},
	} {
		require.Equal(t, c.want, withoutLeftovers(c.bucket, c.zonal), name)
	}
}
