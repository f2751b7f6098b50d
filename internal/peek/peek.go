package peek

import "github.com/weirmq/weir/internal/host"

// Marks are the offsets in an answer about a partition. Each is -1 if the answer does not have it.
type Marks struct{ LogStart, LastStable, HighWatermark int64 }

// Refused is the Marks of an answer with an error.
var Refused = Marks{-1, -1, -1}

// Partition is what a broker would answer about a partition once it had confirmed its ownership (rule 28).
type Partition struct{ Fetch, ListOffsets Marks }

// Observer is implemented by the simulator's host.
type Observer interface {
	// BeginMetadataRead may return nil.
	BeginMetadataRead() (end func(index uint64))
}

// BeginMetadataRead marks the start of a linearizable read of the metadata. If the read succeeds, call end with the
// index up to which its caller now sees the metadata.
func BeginMetadataRead(h host.Host) (end func(index uint64)) {
	if o, ok := h.(Observer); ok {
		end = o.BeginMetadataRead()
	}
	if end == nil {
		return func(uint64) {}
	}
	return end
}
