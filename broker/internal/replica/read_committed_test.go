package replica

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/partition"
	"github.com/weirmq/weir/stream"
)

func TestListAborted(t *testing.T) {
	l, err := partition.Open(0, 0, 0, partition.NewState())
	require.NoError(t, err)
	var log []stream.Chunk
	for i := range int64(3) { // offsets 0-1 abort, 2-3 commit, 4-5 abort
		data, err := batch.Build(batch.Options{ProducerID: 7, BaseSequence: int32(i), Transactional: true}, batch.Record{})
		require.NoError(t, err)
		marker, err := l.MarkerBatch(partition.Marker{ProducerID: 7, Commit: i == 1, Ordinal: i}, 0)
		require.NoError(t, err)
		for _, b := range []batch.Batch{data, marker} {
			d, err := l.AppendPermitted(b, partition.Permit{Granted: true, Ordinal: i})
			require.NoError(t, err)
			log = append(log, stream.Chunk{Base: d.Base, Count: 1, Data: b})
		}
	}
	index := l.State().Aborts()
	for name, c := range map[string]struct {
		read   []int64
		known  int64
		firsts []int64
		keep   int
	}{
		"all":                            {[]int64{0, 1, 2, 3, 4, 5}, 6, []int64{0, 4}, 6},
		"ends before the marker":         {[]int64{2, 3, 4}, 6, []int64{4}, 3},
		"records compacted":              {[]int64{1, 2, 3}, 6, nil, 3},
		"records and marker compacted":   {[]int64{2, 3}, 6, nil, 2},
		"marker compacted during a read": {[]int64{0, 2, 3}, 6, []int64{0}, 1},
		"page missing":                   {[]int64{0, 1, 2, 3, 4}, 1, []int64{0}, 2},
	} {
		set := index.Find(0, 6, nil)
		set.Known = c.known
		list, keep := listAborted(slices.DeleteFunc(slices.Clone(log), func(ch stream.Chunk) bool {
			return !slices.Contains(c.read, ch.Base)
		}), set)
		var firsts []int64
		for _, a := range list {
			firsts = append(firsts, a.First)
		}
		require.Equal(t, c.firsts, firsts, name)
		require.Equal(t, c.keep, keep, name)
	}
}
