package cost

import "github.com/weirmq/weir/controller/metadata"

// Inventory is what the cluster's metadata says about its storage.
type Inventory struct {
	WALBytes    uint64 `json:"wal_bytes"`    // the capacity of the WALs whose volumes exist
	StoredBytes uint64 `json:"stored_bytes"` // in the object store
	// UnmeasuredBytes is the size of the objects that have no byte count per partition, as below feature level 3.
	UnmeasuredBytes uint64           `json:"unmeasured_bytes"`
	Zones           int              `json:"zones"` // the racks of the live brokers
	Topics          []TopicInventory `json:"topics"`
}

// TopicInventory is one topic of an Inventory.
type TopicInventory struct {
	Name    string   `json:"name"`
	Streams []uint64 `json:"streams"`
	Bytes   float64  `json:"bytes"` // of the retained records that have been uploaded
}

// TakeInventory reads the metadata. It visits every object reference.
func TakeInventory(s *metadata.State) Inventory {
	var inv Inventory
	for _, w := range s.WALs() {
		// An abandoned WAL's volume is lost, or is left for the operator to delete.
		if !w.OfObjects() && !w.Deleted && !w.Lost {
			inv.WALBytes += w.Capacity
		}
	}
	racks := map[string]bool{}
	for _, b := range s.Brokers() {
		if b.Live && b.Rack != "" {
			racks[b.Rack] = true
		}
	}
	inv.Zones = max(1, len(racks))
	for _, id := range s.Objects() {
		size, _, _ := s.Object(id)
		inv.StoredBytes += size
	}
	for _, d := range s.Destroyed() {
		inv.StoredBytes += d.Size
	}
	unmeasured := map[metadata.ObjectID]*unmeasuredObject{}
	for _, r := range s.Roots() {
		if r.Manifest {
			inv.StoredBytes += r.Payload // metadata does not list a manifest's descendants
		} else if !r.Measured {
			unmeasured[r.ID] = &unmeasuredObject{size: float64(r.Size)}
			inv.UnmeasuredBytes += r.Size
		}
	}
	inv.Topics = topicInventories(s, unmeasured)
	return inv
}

// unmeasuredObject is divided among its partitions as if all its records had one size.
type unmeasuredObject struct{ size, records float64 }

func topicInventories(s *metadata.State, unmeasured map[metadata.ObjectID]*unmeasuredObject) []TopicInventory {
	var extents []metadata.Extent
	if len(unmeasured) > 0 {
		for _, stream := range s.StreamIDs() {
			extents, _ = s.AppendExtents(extents[:0], stream)
			for _, x := range extents {
				if o := unmeasured[x.Object]; o != nil {
					o.records += float64(x.End - x.Start)
				}
			}
		}
	}
	var topics []TopicInventory
	for _, t := range s.Topics() {
		topic := TopicInventory{Name: t.Name, Streams: t.Streams}
		for _, stream := range t.Streams {
			var logStart int64
			extents, logStart = s.AppendExtents(extents[:0], stream)
			for _, x := range extents {
				retained := float64(x.End - max(x.Start, logStart))
				if retained <= 0 { // a checkpoint
					continue
				}
				if o := unmeasured[x.Object]; o != nil {
					topic.Bytes += o.size * retained / o.records
				} else {
					topic.Bytes += float64(x.Bytes) * retained / float64(x.End-x.Start)
				}
			}
		}
		topics = append(topics, topic)
	}
	return topics
}
