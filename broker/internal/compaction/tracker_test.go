package compaction

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/internal/topicconfig"
	"github.com/weirmq/weir/metadata"
)

func TestWhenACleaningIsDue(t *testing.T) {
	const now, day = 100 * 86_400_000, 86_400_000
	for name, c := range map[string]struct {
		first, waited int64 // the first dirty timestamp, and how long the tracker has known it
		bytes         uint64
		due           bool
	}{
		"fresh records":                {now, 0, 100, false},
		"segment.bytes":                {now, 0, 1000, true},
		"segment.ms":                   {now, 7 * day, 100, true},
		"below the ratio":              {now, 7 * day, 99, false},
		"historical records":           {1, 60_000, 100, false},
		"a long span, after a restart": {now - 7*day, spanWaitMs, 100, true},
		"no timestamps":                {-1, spanWaitMs, 100, false},
	} {
		v := &View{
			Compaction: metadata.Compaction{Cleaned: 5, CleanBytes: 100}, Limit: 10, Now: now,
			Extents: []metadata.Extent{{End: 10, MaxTimestamp: now, Bytes: 100 + c.bytes}},
			Settings: topicconfig.Compaction{
				MinDirtyRatio: 0.5, MaxLagMs: math.MaxInt64, SegmentMs: 7 * day, SegmentBytes: 1000,
			},
		}
		var tracker Tracker
		require.True(t, tracker.NeedsTimestamp(v))
		tracker.SetTimestamp(v, c.first)
		v.Now += c.waited
		require.False(t, tracker.NeedsTimestamp(v))
		_, due := tracker.Plan(v)
		require.Equal(t, c.due, due, name)
	}
}
