package check

import (
	"cmp"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func TestSortByIsAStableSort(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		key := rapid.OneOf(rapid.Int64Range(0, 5), rapid.Int64())
		got := make([]keyed, rapid.IntRange(0, 200).Draw(t, "n"))
		for i := range got {
			got[i] = keyed{key.Draw(t, "key"), i}
		}
		want := slices.Clone(got)
		slices.SortStableFunc(want, func(a, b keyed) int { return cmp.Compare(a.key, b.key) })
		sortBy(got, func(k *keyed) int64 { return k.key })
		require.Equal(t, want, got)
	})
}
