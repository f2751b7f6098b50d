package balance

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCoordinatorsAreSpreadOverTheFixedBrokers(t *testing.T) {
	const coordinators, pinned = 9, 0
	for name, tc := range map[string]struct {
		racks string
		fixed int // the first so many brokers
		want  []int
	}{
		"one zone":                  {"aaaa", 2, []int{4, 4, 0, 1}},
		"a zone has no fixed one":   {"abac", 2, []int{4, 4, 0, 1}},
		"each zone has a fixed one": {"abab", 2, []int{4, 4, 0, 1}},
		"a single fixed broker":     {"abcc", 1, []int{8, 0, 0, 1}},
	} {
		t.Run(name, func(t *testing.T) {
			c := zoned(tc.racks)
			for i := range tc.fixed {
				c.Brokers[i].Fixed = true
			}
			c.add(coordinators, 1, 3, mib)
			for i := range c.Partitions {
				c.Partitions[i].Coordinates = true
			}
			c.Partitions[pinned].Pinned = true
			c.Partitions[pinned].PinnedTo = 3
			c.add(40, 2, 0, mib)

			c.poll(200)
			got := make([]int, len(c.Brokers))
			for _, p := range c.Partitions[:coordinators] {
				got[p.Broker]++
			}
			require.Equal(t, tc.want, got)
			require.Empty(t, c.poll(200), "the placement is stable")
		})
	}
}

func TestCoordinatorsAreBalancedLikeOtherPartitionsWithoutAFixedBroker(t *testing.T) {
	c := newCluster(2)
	c.add(8, 1, 0, 0)
	for i := range c.Partitions {
		c.Partitions[i].Coordinates = true
	}
	c.poll(20)
	require.Equal(t, []int{4, 4}, c.counts())
}
