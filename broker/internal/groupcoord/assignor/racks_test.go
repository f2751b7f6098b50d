package assignor

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

var assignors = map[string]func(Group) [][]Partition{"uniform": Uniform, "range": Range, "share": Share}

// drawRacks gives racks to some members and partitions.
func drawRacks(t *rapid.T, g Group) Group {
	rack := rapid.SampledFrom([]string{"a", "b", "c", ""})
	racks := rapid.SliceOfN(rapid.SliceOfN(rack, 10, 12), 6, 6).Draw(t, "partition racks")
	g.Racks = func(topic [16]byte) []string { return racks[topic[0]] }
	for i := range g.Members {
		g.Members[i].Rack = rack.Draw(t, "member rack")
	}
	return g
}

func (g Group) rackOf(p Partition) string {
	if racks := g.Racks(p.Topic); int(p.Index) < len(racks) {
		return racks[p.Index]
	}
	return ""
}

func (g Group) local(result [][]Partition) (n int) {
	for i, partitions := range result {
		for _, p := range partitions {
			if g.rackOf(p) != "" && g.rackOf(p) == g.Members[i].Rack {
				n++
			}
		}
	}
	return n
}

func TestNoBalancedAssignmentIsMoreLocalThanUniform(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		g := drawRacks(t, drawGroup(t, 1))
		result := Uniform(g)
		all, best := slices.Concat(result...), 0
		for larger := range 1 << len(g.Members) { // every choice of the members that get one more
			room, total, local := map[string]int{}, 0, 0
			for i, m := range g.Members {
				n := len(all)/len(g.Members) + larger>>i&1
				room[m.Rack] += n
				total += n
			}
			if total != len(all) {
				continue
			}
			for _, p := range all {
				if rack := g.rackOf(p); rack != "" && room[rack] > 0 {
					room[rack]--
					local++
				}
			}
			best = max(best, local)
		}
		require.Equal(t, best, g.local(result))
	})
}

func TestRacksThatNoBrokerHasChangeNothing(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		plain := drawGroup(t, rapid.IntRange(1, 4).Draw(t, "subscriptions"))
		g := drawRacks(t, plain)
		for i := range g.Members {
			g.Members[i].Rack = []string{"", "elsewhere"}[i%2]
		}
		for name, assign := range assignors {
			require.Equal(t, assign(plain), assign(g), name)
		}
	})
}

func TestRangeStaysCopartitionedWithRacks(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		g, n := drawRacks(t, drawGroup(t, 1)), rapid.Int32Range(1, 12).Draw(t, "count")
		g.Subscriptions[0] = []Topic{{[16]byte{0}, n}, {[16]byte{1}, n}}
		for _, partitions := range Range(g) {
			require.InDelta(t, float64(n)/float64(len(g.Members)), len(partitions)/2, 0.99)
			for _, p := range partitions {
				require.Contains(t, partitions, Partition{[16]byte{1 - p.Topic[0]}, p.Index})
			}
		}
	})
}

// threeZones spreads members and partitions evenly, but not alike.
func threeZones(members, topics int, partitions int32) (g Group, racks []string) {
	for i := range partitions {
		racks = append(racks, fmt.Sprint((i+1)%3))
	}
	g = Group{Subscriptions: make([][]Topic, 1), Racks: func([16]byte) []string { return racks }}
	for id := range topics {
		g.Subscriptions[0] = append(g.Subscriptions[0], Topic{[16]byte{byte(id)}, partitions})
	}
	for i := range members {
		g.Members = append(g.Members, Member{Rack: fmt.Sprint(i % 3)})
	}
	return g, racks
}

func TestEvenGroupsReadLocallyAndFollowMoves(t *testing.T) {
	for name, assign := range assignors {
		for _, members := range []int{3, 6, 12, 42} {
			g, racks := threeZones(members, 1, 18)
			before := assign(g)
			require.Len(t, slices.Concat(before...), g.local(before), "%s, %d members", name, members)
			g.remember(before)
			racks[0], racks[1] = racks[1], racks[0]
			after := assign(g)
			require.Len(t, slices.Concat(after...), g.local(after), "%s, %d members", name, members)
			for i := range after {
				unmoved := slices.DeleteFunc(after[i], func(p Partition) bool { return p.Index < 2 })
				require.Subset(t, before[i], unmoved, "%s, %d members", name, members)
			}
		}
	}
}

// BenchmarkRacks assigns from scratch, at the size of BenchmarkJoin and at ten times that.
func BenchmarkRacks(b *testing.B) {
	for name, assign := range assignors {
		for _, factor := range []int{1, 10} {
			g, _ := threeZones(1000*factor, 100, int32(100*factor))
			b.Run(fmt.Sprint(name, "-", factor), func(b *testing.B) {
				for b.Loop() {
					assign(g)
				}
			})
		}
	}
}
