package clusterinit

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/cmd/weir/internal/zonalfile"
)

const (
	zonalA = "x=s3://zonal-a/wal?endpoint=http://127.0.0.1:1 "
	zonalB = "y=s3://zonal-b/wal?endpoint=http://127.0.0.1:2 "

	inZone1 = "--usw2-az1--x-s3?region=us-west-2&endpoint=http://127.0.0.1:1 "
)

func TestEveryNodeGetsTheZonalStores(t *testing.T) {
	for stores, count := range map[string]int{"": 0, zonalA + zonalB: 2} {
		o := options(t, "x=a y=b z=c", bucket)
		o.ZonalStores = strings.Fields(stores)
		result, err := Create(o)
		require.NoError(t, err)
		require.True(t, result.ZonalFile)
		_, err = Add(Options{Dir: o.Dir, Hosts: []string{"x=d"}, ValidFor: o.ValidFor, Now: o.Now, CheckCloud: o.CheckCloud})
		require.NoError(t, err)
		for _, node := range []string{"node-1", "node-4"} {
			require.Contains(t, contents(t, o.Dir)[node+"/"+ConfigFile], "\nzonal-stores: ${CONFIG_DIR}/zonal.yaml\n")
			file, err := zonalfile.Read(filepath.Join(o.Dir, node, ZonalFile))
			require.NoError(t, err)
			require.Len(t, file.Stores, count)
			for _, store := range file.Stores {
				require.Equal(t, filepath.Join(o.Dir, node), filepath.Dir(store.Source))
				require.FileExists(t, store.Source)
			}
		}
	}
}

func TestWrongZonalStoresAreRefused(t *testing.T) {
	for _, c := range []struct{ wal, stores, want string }{
		{WALVolume, zonalA + zonalB, "only with --wal object"},
		{"", zonalA, "give two or three"},
		{"", zonalA + "x" + zonalB[1:], "a second store in zone x"},
		{"", zonalA + "y" + zonalA[1:], "an earlier zonal store"},
		{"", zonalA + "y=s3://zonal-a/other?endpoint=http://127.0.0.1:1", "are both in the bucket zonal-a"},
		{"", "x=s3://one" + inZone1 + zonalB + "z=s3://two" + inZone1, "number 1 are both in the zone usw2-az1"},
		{"", zonalA + zonalB[2:], "expected ZONE=URL"},
		{"", zonalA + "y=file:///zonal", "one machine only"},
	} {
		o := options(t, "x=a y=b z=c", bucket)
		o.WAL = c.wal
		o.ZonalStores = strings.Fields(c.stores)
		_, err := Create(o)
		require.ErrorContains(t, err, c.want)
		require.NoDirExists(t, o.Dir)
	}
}
