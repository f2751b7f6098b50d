package assignor

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// drawGroup draws a group whose previous assignment is arbitrary: it has duplicates and unknown partitions.
func drawGroup(t *rapid.T, subscriptions int) Group {
	g := Group{Subscriptions: make([][]Topic, subscriptions)}
	for id := range rapid.ByteRange(0, 5).Draw(t, "topics") {
		topic := Topic{[16]byte{id}, rapid.Int32Range(1, 12).Draw(t, "partitions")}
		for i := range g.Subscriptions {
			if rapid.Bool().Draw(t, "subscribed") {
				g.Subscriptions[i] = append(g.Subscriptions[i], topic)
			}
		}
	}
	partition := rapid.Custom(func(t *rapid.T) Partition {
		return Partition{[16]byte{rapid.ByteRange(0, 5).Draw(t, "topic")}, rapid.Int32Range(-1, 12).Draw(t, "index")}
	})
	for i := range rapid.IntRange(subscriptions, 9).Draw(t, "members") {
		g.Members = append(g.Members, Member{i % subscriptions, rapid.SliceOf(partition).Draw(t, "previous"), ""})
	}
	return g
}

func (g Group) subscribes(member int, p Partition) bool {
	return slices.ContainsFunc(g.Subscriptions[g.Members[member].Subscription], func(t Topic) bool {
		return t.ID == p.Topic && p.Index >= 0 && p.Index < t.Partitions
	})
}

func (g Group) remember(result [][]Partition) {
	for i := range result {
		g.Members[i].Previous = result[i]
	}
}

func TestEachPartitionGoesToOneSubscriberAndStaysThere(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		g := drawRacks(t, drawGroup(t, rapid.IntRange(1, 4).Draw(t, "subscriptions")))
		assign := Uniform
		if rapid.Bool().Draw(t, "range") {
			assign = Range
		}
		want, got := map[Partition]int{}, map[Partition]int{}
		for _, topic := range slices.Concat(g.Subscriptions...) {
			for i := range topic.Partitions {
				want[Partition{topic.ID, i}] = 1
			}
		}
		result := assign(g)
		for i, partitions := range result {
			require.True(t, slices.IsSortedFunc(partitions, Compare))
			for _, p := range partitions {
				require.True(t, g.subscribes(i, p))
				got[p]++
			}
		}
		require.Equal(t, want, got)
		g.remember(result)
		require.Equal(t, result, assign(g))
	})
}

func TestUniformLeavesNoMoveThatImprovesTheBalance(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		g := drawRacks(t, drawGroup(t, rapid.IntRange(1, 4).Draw(t, "subscriptions")))
		result := Uniform(g)
		for _, partitions := range result {
			for other := range result {
				movable := slices.ContainsFunc(partitions, func(p Partition) bool { return g.subscribes(other, p) })
				require.False(t, movable && len(partitions) >= len(result[other])+2)
			}
		}
	})
}

func TestUniformMovesOnlyWhatAJoinOrALeaveRequires(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		g := drawGroup(t, 1)
		before := Uniform(g)
		g.remember(before)
		g.Members = append(g.Members, Member{})
		joined := Uniform(g)
		for i := range before {
			require.Subset(t, before[i], joined[i])
		}
		require.Len(t, joined[len(before)], len(slices.Concat(before...))/len(joined))
		g.remember(joined)
		g.Members = g.Members[1:]
		for i, after := range Uniform(g) {
			require.Subset(t, after, joined[i+1])
		}
	})
}

func TestRangeCopartitionsTopics(t *testing.T) {
	a, b := [16]byte{1}, [16]byte{2}
	got := Range(Group{[][]Topic{{{a, 3}, {b, 3}}}, make([]Member, 2), nil})
	require.Equal(t, [][]Partition{{{a, 0}, {a, 1}, {b, 0}, {b, 1}}, {{a, 2}, {b, 2}}}, got)
}

// BenchmarkJoin adds the 1,000th member to a group with 10,000 partitions in 100 topics.
func BenchmarkJoin(b *testing.B) {
	for _, tc := range []struct {
		name          string
		assign        func(Group) [][]Partition
		subscriptions int
	}{{"uniform", Uniform, 1}, {"uniform-mixed", Uniform, 50}, {"range", Range, 1}} {
		g := Group{Subscriptions: make([][]Topic, tc.subscriptions)}
		for i := range g.Subscriptions {
			for id := i; id < 100; id++ {
				g.Subscriptions[i] = append(g.Subscriptions[i], Topic{[16]byte{byte(id)}, 100})
			}
		}
		for i := range 999 {
			g.Members = append(g.Members, Member{Subscription: i % tc.subscriptions})
		}
		g.remember(tc.assign(g))
		g.Members = append(g.Members, Member{})
		b.Run(tc.name, func(b *testing.B) {
			for b.Loop() {
				tc.assign(g)
			}
		})
	}
}
