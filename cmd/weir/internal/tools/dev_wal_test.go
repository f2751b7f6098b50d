package tools

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/cmd/weir/localcluster"
)

func TestADevClusterInZonesGetsZonalStoresForObjectWALs(t *testing.T) {
	for _, c := range []struct {
		zones   int
		wal     string
		set     []string
		zonal   bool
		refusal string
	}{
		{zones: 3, wal: "object", zonal: true},
		{zones: 2, set: []string{"wal=object"}, zonal: true},
		{zones: 3},
		{zones: 1, wal: "object"},
		{zones: 3, wal: "object", set: []string{"zonal-stores="}},
		{wal: "s3", refusal: "must be volume or object"},
		{wal: "object", set: []string{"wal=volume"}, refusal: "remove one of the two"},
	} {
		spec := localcluster.Spec{Dir: t.TempDir(), Zones: c.zones}
		require.NoError(t, settle(&spec, c.set))
		err := chooseDevWAL(&spec, c.wal)
		if c.refusal != "" {
			require.ErrorContains(t, err, c.refusal)
			continue
		}
		require.NoError(t, err)
		require.Equal(t, c.zonal, spec.ZonalStores, c)
	}
}
