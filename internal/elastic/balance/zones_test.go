package balance

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// zoned returns a cluster with a broker for each letter, which is its rack.
func zoned(racks string) *cluster {
	c := newCluster(0)
	for _, rack := range racks {
		c.addBroker().Rack = string(rack)
	}
	return c
}

func (c *cluster) crossings(moves []Move) []Move {
	return slices.DeleteFunc(moves, func(m Move) bool {
		return c.Brokers[m.Partition.Broker].Rack == c.Brokers[m.To].Rack
	})
}

func TestNewBrokerTakesPartitionsOfItsZoneOnly(t *testing.T) {
	c := zoned("abca")
	for broker := range int32(3) {
		c.add(12, 1, broker, 3.5*mib) // 84%
	}
	require.Empty(t, c.crossings(c.poll(20)))
	require.Equal(t, []int{6, 12, 12, 6}, c.counts())
}

func TestFullZoneOverflowsUntilItHasGrown(t *testing.T) {
	c := zoned("abb")
	c.add(20, 1, 0, 2.5*mib)
	c.add(10, 1, 1, 2.5*mib)
	c.add(10, 1, 2, 2.5*mib)
	moves := c.poll(100)
	require.Len(t, moves, 4)
	require.Equal(t, "zones: a has no room for its traffic", moves[0].Reason)
	require.Equal(t, []int{16, 12, 12}, c.counts())
	c.addBroker().Rack = "a"
	require.Len(t, c.crossings(c.poll(100)), 4)
	require.Equal(t, []int{10, 10, 10, 10}, c.counts())
}

func TestIdlePartitionsStayOutOfAFullZone(t *testing.T) {
	c := zoned("ab")
	c.add(1, 1, 0, 49*mib)
	c.add(5, 1, 1, 0)
	require.Empty(t, c.poll(100))
}

func TestReturningZoneGetsItsShareOfSmallTopicsAndOfTraffic(t *testing.T) {
	c := zoned("abc")
	for topic := range byte(30) {
		c.add(1, topic, int32(topic%2), float64(topic/24)*mib)
	}
	require.Len(t, c.poll(20), 10)
	require.Equal(t, []int{10, 10, 10}, c.counts())
	require.InDelta(t, 0.04, c.peak(), 1e-9)
}

func TestZonesWithRoomEndUpWithEqualSharesOfEveryTopic(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := zoned("abc" + rapid.StringMatching("[abc]{0,5}").Draw(t, "racks"))
		rate := rapid.Float64Range(0, mib/2)
		for range rapid.IntRange(0, 70).Draw(t, "partitions") {
			leader := rapid.Int32Range(0, int32(len(c.Brokers)-1)).Draw(t, "leader")
			c.add(1, rapid.ByteMax(3).Draw(t, "topic"), leader, rate.Draw(t, "rate"))
		}
		c.poll(delayMin)
		var counts [4][3]int
		for _, p := range c.Partitions {
			counts[p.Topic[0]][c.Brokers[p.Broker].Rack[0]-'a']++
		}
		for _, topic := range counts {
			require.LessOrEqual(t, slices.Max(topic[:])-slices.Min(topic[:]), 1)
		}
		for i := range c.Partitions {
			c.Partitions[i].Rates.Out = rate.Draw(t, "later rate")
		}
		require.Empty(t, c.crossings(c.poll(10)))
	})
}
