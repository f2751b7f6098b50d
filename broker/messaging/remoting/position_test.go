package remoting

import (
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/weirmq/weir/controller/metadata"
)

func TestAPositionNamesItsRecordAcrossJumps(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var log metadata.Stream
		var end int64
		for _, jump := range rapid.SliceOfN(rapid.Int64Range(0, 1<<60), 1, 4).Draw(t, "jumps") {
			start := end + jump
			end = start + rapid.Int64Range(1, 1<<46).Draw(t, "records")
			log.Ranges = append(log.Ranges, metadata.Range{Start: start, End: end})
		}
		r := rapid.SampledFrom(log.Ranges).Draw(t, "range")
		offset := rapid.Int64Range(r.Start, r.End-1).Draw(t, "offset")
		log.Ranges[len(log.Ranges)-1].End = metadata.Open
		n := numbering{retry: rapid.Bool().Draw(t, "retry"), partition: 3}

		at := unpack(n.of(offset))
		require.Equal(t, n, numbering{retry: at.retry, partition: at.partition})
		require.Contains(t, wholeOffsets(log, at.offset, 0), offset)
		require.Contains(t, wholeOffsets(log, at.offset, end), offset)
	})
}

func TestALogWithoutAJumpHasOneOffsetForEachPosition(t *testing.T) {
	log := metadata.Stream{LogStart: 15, Ranges: []metadata.Range{{Start: 10, End: 20}, {Start: 20, End: metadata.Open}}}
	for _, offset := range []int64{0, 14, 15, 20, 99, offsetMask} {
		require.Equal(t, []int64{offset}, wholeOffsets(log, offset, 30))
	}
}
