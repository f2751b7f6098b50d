package replica

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/weirmq/weir/controller/clustersettings"
	"github.com/weirmq/weir/controller/metadata"
)

func indexOf(n int) *topicIndex {
	var x topicIndex
	x.init()
	for i := range n {
		x.change([]*Topic{topicOf(i)}, nil)
	}
	return &x
}

func topicOf(i int) *Topic {
	return &Topic{Name: fmt.Sprintf("t%05d", i), ID: [16]byte{1, byte(i >> 8), byte(i)}}
}

func TestAChangeOfTheIndexIsWhatRequestsSee(t *testing.T) {
	x := indexOf(5)
	before := x.list()
	old := x.byName["t00001"]
	again := &Topic{Name: "t00001", ID: [16]byte{9}} // created anew in the same look
	marked := topicOf(3)
	marked.Deleting = true
	x.change([]*Topic{marked, again}, []*Topic{old, x.byName["t00004"]})
	require.Same(t, again, x.byName["t00001"])
	require.Nil(t, x.byID[old.ID])
	require.Nil(t, x.byName["t00004"])
	require.Equal(t, []*Topic{marked}, x.leaving)
	require.Equal(t, []*Topic{x.byName["t00000"], again, x.byName["t00002"], marked}, x.list())
	require.Len(t, before, 5, "who holds a list keeps it")

	x.change([]*Topic{topicOf(7)}, nil)
	require.Equal(t, []*Topic{marked}, x.leaving, "it stays until it is gone")
	x.change(nil, []*Topic{marked})
	require.Empty(t, x.leaving)
	require.Len(t, x.list(), 4)
}

// TestAChangeCostsTheSameHoweverManyTopicsThereAre: creating 10,000 of them takes 10,000 changes.
func TestAChangeCostsTheSameHoweverManyTopicsThereAre(t *testing.T) {
	cost := func(n int) float64 {
		x := indexOf(n)
		next := []*Topic{topicOf(n / 2)}
		return testing.AllocsPerRun(100, func() { x.change(next, nil) })
	}
	require.Equal(t, cost(10), cost(10_000))
}

func TestTopicsShareEqualSettings(t *testing.T) {
	cache := newConfigCache(clustersettings.Derive(clustersettings.Defaults(), nil))
	configOf := func(retention string, version uint64, before *Topic) *topicConfig {
		configs := []metadata.Config{{Key: "retention.ms", Value: retention}}
		return cache.of(&metadata.Topic{Configs: configs, ConfigVersion: version}, before)
	}
	first := configOf("1000", 0, nil)
	require.EqualValues(t, 2000, configOf("2000", 0, nil).RetentionMs)
	require.Same(t, first, configOf("1000", 0, nil))
	require.EqualValues(t, 2, configOf("1000", 2, &Topic{config: first}).version)
	for i := range 2 * len(cache.recent) {
		require.EqualValues(t, 3000+i, configOf(fmt.Sprint(3000+i), 0, nil).RetentionMs)
	}
	require.Same(t, first, configOf("1000", 0, &Topic{config: first}), "a topic keeps what the cache has dropped")
}

func TestTheListFollowsAnyChanges(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		x := indexOf(rapid.IntRange(0, 20).Draw(t, "topics"))
		for range 10 {
			for _, i := range rapid.SliceOfN(rapid.IntRange(-30, 30), 0, 100).Draw(t, "changes") {
				if old := x.byName[topicOf(-i).Name]; i < 0 && old != nil {
					x.change(nil, []*Topic{old})
				} else if i >= 0 {
					x.change([]*Topic{topicOf(i)}, nil)
				}
			}
			require.True(t, slices.Equal(slices.SortedFunc(maps.Values(x.byName), compareTopics), x.list()))
		}
	})
}

// TestNobodyLeadingIsForMetadataToSay: a Java consumer that hears LEADER_NOT_AVAILABLE from a Fetch throws.
func TestNobodyLeadingIsForMetadataToSay(t *testing.T) {
	x := &Topic{Name: "t", Partitions: []Assignment{{Leader: -1}, {Leader: 5}}}
	for n, want := range []error{ErrNotLeader, ErrNotLeader, ErrUnknownPartition} {
		_, err := x.partition(int32(n))
		require.Equal(t, want, err, "partition %d", n)
	}
}
