package metadata

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

// checkImpaired compares Impaired with a look at every stream.
func (w *world) checkImpaired() {
	w.t.Helper()
	impaired := Impaired(w.s)
	for _, id := range w.s.StreamIDs() {
		p, _ := w.s.PartitionOf(id)
		st, _ := w.s.Outline(id)
		t, _ := w.s.StoredTopic(p.Topic)
		awaitsOwner := (!p.Owned || p.Deleting) && (!t.Deleted || p.End == Open)
		if awaitsOwner || slices.ContainsFunc(st.Holes, func(h Hole) bool { return !h.Accepted }) {
			require.Contains(w.t, impaired, id)
		}
	}
}

func TestStreamsInOrderAreNotVisited(t *testing.T) {
	w := newWorld(t)
	epoch := w.broker(1, 1)
	streams := w.topic("t", 10, slices.Repeat([]int32{1}, 50)...)
	since := w.index
	other := w.broker(2, 2)
	w.ok(&metadatapb.SealAndOpen{Stream: streams[7], End: 5, To: ptr(2)})
	require.Equal(t, streams[7:8], UnsettledOn(w.s, id(1)))
	w.ok(commit(1, epoch, 1, 1, 0, entry(streams[7], 0, 0, 5)))
	require.Empty(t, Impaired(w.s))

	w.ok(&metadatapb.Fence{Broker: 2, Epoch: other})
	require.Equal(t, streams[7:8], Impaired(w.s))
	topics, partitions, _ := w.s.Changes(since)
	require.Empty(t, topics, "a broker's arrival and its end change only its own partitions")
	require.Equal(t, streams[7:8], streamsOf(partitions))
}
