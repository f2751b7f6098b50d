package health

import (
	"maps"
	"slices"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/rpc"
)

// Method asks a node for its Report. The request is empty or UploadsRequest, and the response is JSON.
const Method = rpc.BulkMethod | 24

// Partitions counts the partitions of a cluster, those of internal topics included.
type Partitions struct {
	Total, Offline int
	Damage         Damage
}

// CountPartitions reads the metadata. It visits only the partitions that may be offline or damaged.
func CountPartitions(s *metadata.State) (n Partitions) {
	damaged := FindDamage(s)
	n.Damage.LostObjects = damaged.objects
	n.Total = metadata.LivePartitions(s)
	suspects := append(metadata.Impaired(s), slices.Sorted(maps.Keys(damaged.extents))...)
	slices.Sort(suspects)
	for _, stream := range slices.Compact(suspects) {
		p, _ := s.PartitionOf(stream)
		if p.Deleting {
			continue
		}
		if IsOffline(s, p) {
			n.Offline++
		}
		if damaged.Has(p) {
			n.Damage.DamagedPartitions++
		}
	}
	return n
}

// IsOffline reports whether a partition has lost records or has no live leader. One that a live broker is handing over
// is not offline.
func IsOffline(s *metadata.State, p metadata.Partition) bool {
	if p.Holed {
		return true
	}
	if p.Owned {
		return !s.Live(p.Owner, p.OwnerEpoch)
	}
	w, _ := s.WAL(p.WAL)
	return !w.Held || !s.Live(w.Holder, w.HolderEpoch) || w.State == metadatapb.WalState_WAL_STATE_RECOVERING
}
