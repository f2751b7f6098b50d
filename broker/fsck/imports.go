package fsck

import (
	"math"

	"github.com/weirmq/weir/controller/metadata"
)

// importedBelow returns the offset below which a stream can hold only imported batches.
func importedBelow(state *metadata.State, s *streamCheck) int64 {
	// A restore may have gone back to before a promotion, and then keeps the records that clients wrote after it.
	if state.RestoredProducerIDs() > 0 {
		return 0
	}
	imported := state.ImportOf(s.meta.Topic)
	if metadata.Importing(imported) {
		return math.MaxInt64
	}
	if ends := imported.GetEnds(); int(s.meta.Partition) < len(ends) {
		return ends[s.meta.Partition]
	}
	return 0
}
