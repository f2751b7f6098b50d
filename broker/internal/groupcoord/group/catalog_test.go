package group

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestACatalogChangesWithoutItsPredecessor(t *testing.T) {
	a, b, again := Topic{"a", [16]byte{1}, 1}, Topic{"b", [16]byte{2}, 1}, Topic{"a", [16]byte{3}, 2}
	first := NewCatalog([]Topic{a, b}, nil)
	require.Same(t, first, first.With([]Topic{a}, []string{"absent"}))
	next := first.With([]Topic{again}, []string{"b"})
	require.Equal(t, []Topic{again}, next.topics())
	require.Equal(t, []string{"", "", "a"}, []string{next.nameOf(a.ID), next.nameOf(b.ID), next.nameOf(again.ID)})
	require.Equal(t, []Topic{a, b}, first.topics())
	require.Equal(t, "b", first.nameOf(b.ID))
}

func TestACatalogChangeCopiesOnlyAPath(t *testing.T) {
	allocations := func(topics int) float64 {
		c, added := NewCatalog(numberedTopics(topics), nil), []Topic{{"added", [16]byte{0xff, 0xff, 0xff}, 1}}
		return testing.AllocsPerRun(10, func() { c.With(added, nil) })
	}
	require.Less(t, allocations(10_000), 3*allocations(100))
}
