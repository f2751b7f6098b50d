package cli

import (
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

// BrokerStatus is one broker as the metadata knows it, in the JSON of weir broker list.
type BrokerStatus struct {
	ID         int32  `json:"id"`
	Epoch      int64  `json:"epoch"`
	State      string `json:"state"`
	Rack       string `json:"rack"`
	Kafka      string `json:"kafka"`
	Partitions int    `json:"partitions"`
	// PendingRanges counts the closed ranges (leader epochs of partitions) that are not fully uploaded from the broker's
	// WALs, and PendingRecords their offsets that are not uploaded.
	PendingRanges  int   `json:"pendingRanges"`
	PendingRecords int64 `json:"pendingRecords"`
	RecoveringWALs int   `json:"recoveringWals"`
	// PendingBytes counts the bytes in the broker's own WAL that are not uploaded, those of open ranges included. The
	// metadata does not know where an open range ends, so it is nil unless the broker itself has told.
	PendingBytes *int64 `json:"pendingBytes"`
}

// Brokers describes every broker in the metadata. A command calls it for a cluster, and a standalone server for itself.
func Brokers(s *metadata.State) []BrokerStatus {
	var list []BrokerStatus
	for _, b := range s.Brokers() {
		status := BrokerStatus{ID: b.ID, Epoch: b.Epoch, Rack: b.Rack, State: stateOf(b)}
		if len(b.Endpoints) > 0 { // the first is that of --listen
			status.Kafka = b.Endpoints[0].Address()
		}
		for _, w := range s.HeldBy(b.ID, b.Epoch) {
			if w.State == metadatapb.WalState_WAL_STATE_RECOVERING && !w.Resumed {
				status.RecoveringWALs++
			} else {
				status.Partitions += w.OpenRanges
			}
			for _, o := range s.Owed(w.ID) {
				status.PendingRanges++
				status.PendingRecords += o.To - o.From
			}
		}
		list = append(list, status)
	}
	return list
}

func stateOf(b metadata.Broker) string {
	switch {
	case b.Deregistered:
		return "left"
	case !b.Live:
		return "fenced"
	case b.Draining:
		return "draining"
	}
	return "live"
}
