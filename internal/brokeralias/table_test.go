package brokeralias

import (
	"math"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func brokersUpTo(n int32) (ids []int32) {
	for id := range n {
		ids = append(ids, id+1)
	}
	return ids
}

func TestALargerClusterHasFewerAliasesForEachBroker(t *testing.T) {
	for brokers, want := range map[int32]int{1: 31, 4: 31, 5: 16, 8: 16, 9: 8, 16: 8, 17: 4, 32: 4, 33: 2, 500: 2} {
		aliases := NewTable(brokersUpTo(brokers)).Of(1)
		assert.Len(t, aliases, want, "%d brokers", brokers)
		assert.EqualValues(t, 2_000_000_100, aliases[0])
	}
}

func TestAnUnknownBrokerKeepsItsID(t *testing.T) {
	for _, table := range []Table{{}, NewTable(nil), NewTable([]int32{1})} {
		for _, id := range []int32{-1, 2} {
			assert.Empty(t, table.Of(id))
			assert.Equal(t, id, table.Leader(id, [16]byte{}, 0))
		}
	}
}

func TestNoIDStandsForTwoBrokers(t *testing.T) {
	nearAnEdge := rapid.Custom(func(t *rapid.T) int32 {
		edges := []int32{0, blocks - 100, blocks, 7 * blocks, firstID, math.MaxInt32 - 301}
		return rapid.SampledFrom(edges).Draw(t, "edge") + rapid.Int32Range(0, 300).Draw(t, "offset")
	})
	rapid.Check(t, func(t *rapid.T) {
		brokers := rapid.SliceOfN(nearAnEdge, 1, 80).Draw(t, "brokers")
		table := NewTable(brokers)
		require.Equal(t, table, NewTable(rapid.Permutation(brokers).Draw(t, "another order")))
		topic := [16]byte(rapid.SliceOfN(rapid.Byte(), 16, 16).Draw(t, "topic"))
		partition := rapid.Int32Min(0).Draw(t, "partition")
		distinct := slices.Compact(slices.Sorted(slices.Values(brokers)))
		all := slices.Clone(distinct)
		for _, id := range distinct {
			require.GreaterOrEqual(t, table.Of(id)[0], int32(firstID))
			require.Contains(t, table.Of(id), table.Leader(id, topic, partition))
			all = append(all, table.Of(id)...)
		}
		slices.Sort(all)
		require.Len(t, slices.Compact(slices.Clone(all)), len(all))
	})
}

func TestPartitionsThatArePlacedInTurnAreSpreadOverTheAliases(t *testing.T) {
	for brokers := int32(1); brokers < shares; brokers++ {
		table := NewTable(brokersUpTo(brokers))
		led := map[int32]int32{}
		for partition := range shares * brokers {
			led[table.Leader(1+partition%brokers, [16]byte{15: 9}, partition)]++
		}
		assert.Len(t, led, int(table.count*brokers))
		for alias, partitions := range led {
			assert.InDelta(t, float64(shares)/float64(table.count), partitions, 1, "alias %d, %d brokers", alias, brokers)
		}
	}
}

func TestAProducerLingersForTheTimeBetweenTwoPUTs(t *testing.T) {
	for budget, want := range map[float64]int64{0: 50, 0.5: 2000, 2: 500, 3: 333, 10: 100, 1000: 50} {
		assert.Equal(t, want, Linger(budget).Milliseconds(), "a budget of %v", budget)
	}
}

func TestTopicsWithOnePartitionUseAllAliases(t *testing.T) {
	table := NewTable([]int32{1})
	used := map[int32]bool{}
	for n := range byte(100) {
		used[table.Leader(1, [16]byte{15: n}, 0)] = true
	}
	assert.Len(t, used, shares)
}
