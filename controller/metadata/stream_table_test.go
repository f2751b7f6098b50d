package metadata

import (
	"maps"
	"math"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func TestAStreamTableBehavesAsAMap(t *testing.T) {
	ids := rapid.OneOf(rapid.Uint64Max(3*pageIDs), rapid.Uint64Min(math.MaxUint64-pageIDs))
	rapid.Check(t, func(t *rapid.T) {
		var table streamTable[int]
		want := map[uint64]int{}
		for step, id := range rapid.SliceOfN(ids, 50, 200).Draw(t, "ids") {
			before := table.clone(slices.Clone)
			old := want[id]
			if rapid.Bool().Draw(t, "set") {
				table.set(id, step+1)
				want[id] = step + 1
			} else {
				table.remove(id)
				delete(want, id)
			}
			require.Equal(t, want[id], table.get(id))
			require.Equal(t, old, before.get(id))
			require.Equal(t, old == want[id], table.equal(&before))
			require.Equal(t, slices.Sorted(maps.Keys(want)), table.ids())
			require.Len(t, want, table.count)
		}
	})
}
