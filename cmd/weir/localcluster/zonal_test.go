package localcluster

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestZonalStoresAreListedOnceAndKept(t *testing.T) {
	for zones, stores := range map[int]int{2: 2, 3: 3, 4: 3} {
		spec := Spec{Dir: t.TempDir(), Controllers: 1, Brokers: 4, Zones: zones, ZonalStores: true}
		path := filepath.Join(spec.Dir, ZonalFile)
		for _, spec.Zones = range []int{zones, 0} {
			nodes, err := spec.plan()
			require.NoError(t, err)
			require.NoError(t, spec.write(nodes))
			text, err := os.ReadFile(path)
			require.NoError(t, err)
			require.Equal(t, stores, strings.Count(string(text), "{zone: "))
			for _, n := range nodes {
				require.Equal(t, path, spec.settings(n, nodes)["zonal-stores"])
			}
		}
	}
}

func TestInvalidZonalStores(t *testing.T) {
	for want, spec := range map[string]Spec{
		"at least 2 zones":     {Zones: 1},
		"cannot be overridden": {Zones: 3, Set: map[string]string{"zonal-stores": "x"}},
	} {
		spec.Dir = t.TempDir()
		spec.Controllers, spec.Brokers = 3, 3
		spec.ZonalStores = true
		require.ErrorContains(t, spec.check(), want)
	}
}
