package balance

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/weirmq/weir/controller/elastic/load"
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

// A partition of 5 MiB/s takes 10% of a broker with a volume WAL, and 15% of one with an object WAL.
func TestAMoveBetweenZonesCountsWithTheWALOfItsDestination(t *testing.T) {
	for _, tc := range []struct {
		name         string
		before, want []int // partitions in the zone with volumes, and in the zone with object WALs
	}{
		{"a zone gets its share only up to the target", []int{8, 4}, []int{7, 5}},
		{"an overflow does not overload its destination", []int{11, 5}, []int{10, 6}},
		{"an overflow uses all the room on volumes", []int{4, 9}, []int{8, 5}},
		{"two zones within the target stay as they are", []int{8, 5}, []int{8, 5}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c := zoned("ab")
			c.Brokers[1].ObjectWAL = true
			c.add(tc.before[0], 1, 0, 5*mib)
			c.add(tc.before[1], 1, 1, 5*mib)
			c.poll(delayMin)
			require.Equal(t, tc.want, c.counts())
			require.Empty(t, c.poll(delayMax))
		})
	}
}

func TestAZoneWithBothKindsOfWALUsesItsOwnRoom(t *testing.T) {
	c := zoned("aabb")
	c.Brokers[1].ObjectWAL = true
	for broker := range int32(4) {
		c.add(31, 1, broker, mib) // 62% on a volume, and 93% on an object WAL
	}
	require.Empty(t, c.crossings(c.poll(100)))
	require.LessOrEqual(t, c.peak(), 0.82)
}

func TestPartitionsDoNotBounceBetweenZonesWithDifferentWALs(t *testing.T) {
	c := zoned("ab")
	c.Brokers[0].Capacity = 400 * mib
	c.Brokers[1].ObjectWAL = true
	c.add(2, 1, 0, 35*mib) // each would take 70% of broker 1 on a volume, but takes 105% on its object WAL
	require.Empty(t, c.poll(delayMax))
}

func TestAnOverflowLooksBeyondTheLeastUtilisedBroker(t *testing.T) {
	for name, shrink := range map[string]func(*load.Broker){
		"an object WAL": func(b *load.Broker) { b.ObjectWAL = true },
		"less capacity": func(b *load.Broker) { b.Capacity = 66 * mib },
	} {
		t.Run(name, func(t *testing.T) {
			c := zoned("abc")
			shrink(&c.Brokers[1])
			c.add(2, 1, 0, 25*mib)
			c.add(2, 1, 1, 3.5*mib) // 21%, or 96% with a partition of broker 0
			c.add(2, 1, 2, 6*mib)   // 24%, or 74%
			c.poll(delayMin)
			require.LessOrEqual(t, c.peak(), 0.8)
			require.Empty(t, c.poll(delayMax))
		})
	}
}

// Every broker is above its capacity, so each looks for room in the other zones and finds none.
func BenchmarkDecideWithFullZones(b *testing.B) {
	const brokers, partitionsEach = 99, 1000
	c := zoned(strings.Repeat("abc", brokers/3))
	for broker := range int32(brokers) {
		c.add(partitionsEach, 1, broker, 55*mib/partitionsEach)
	}
	for b.Loop() {
		NewPlanner(0).Decide(&c.Cluster)
	}
}
