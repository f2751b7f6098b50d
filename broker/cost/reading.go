package cost

import (
	"cmp"
	"reflect"

	"github.com/weirmq/weir/internal/rpc"
	"github.com/weirmq/weir/objectstore"
)

// ReadingMethod asks a node for its Reading. The request is empty and the response is JSON.
const ReadingMethod = rpc.BulkMethod | 20

// Reading is the state of one node's counters.
type Reading struct {
	Node int32 `json:"node"`
	// Run differs after each restart, when all counters begin again at zero.
	Run            uint64             `json:"run,string"`
	Spot           bool               `json:"spot"`
	ControllerOnly bool               `json:"controller_only,omitempty"`
	MetadataBytes  int64              `json:"metadata_bytes"` // the size of the controller's log; 0 without that role
	Requests       Requests           `json:"requests"`
	WALStore       WALStoreUsage      `json:"wal_store,omitzero"`
	Partitions     []PartitionReading `json:"partitions"` // those that are open and have had traffic

	// Zonal is the sum over the node's zonal stores; see CountWALStore. Requests must include its requests.
	Zonal WALStoreUsage `json:"zonal_stores,omitzero"`

	WAL *WALReading `json:"object_wal,omitempty"` // nil without an object WAL

	Listeners ListenerReading `json:"listeners,omitzero"`
	Zones     *ZoneReading    `json:"zones,omitempty"`

	Prices *Prices `json:"prices,omitempty"` // the node's own table, on its machine
}

// ListenerReading is what a broker's listeners carry. Bytes count from the start of its epoch.
type ListenerReading struct {
	Epoch       int64  `json:"epoch"`
	Connections int    `json:"connections"` // open now, of all protocols
	Out         uint64 `json:"out"`         // sent to the clients of the protocols besides Kafka's
	Read        uint64 `json:"read"`        // read from its partitions for such clients of any broker
}

// fanOut returns the bytes sent less the bytes read since an earlier reading. Only the sum over all brokers is
// meaningful, because one broker may read the records that another sends.
func (r ListenerReading) fanOut(before ListenerReading) float64 {
	if before.Epoch != r.Epoch {
		before = ListenerReading{}
	}
	return float64(r.Out) - float64(before.Out) - float64(r.Read) + float64(before.Read)
}

// PartitionReading is the record bytes that a partition has carried since its leader opened it.
type PartitionReading struct {
	Stream      uint64 `json:"stream"`
	LeaderEpoch int32  `json:"leader_epoch"`
	In          uint64 `json:"in"`
	Out         uint64 `json:"out"`
}

// CountRequests sorts the calls to an object store into price classes. Failed calls count too.
func CountRequests(totals []objectstore.Total) Requests {
	var r Requests
	for _, t := range totals {
		switch t.Op {
		case objectstore.OpGet, objectstore.OpHead:
			r.Get += float64(t.Calls)
		case objectstore.OpDelete:
			r.Delete += float64(t.Calls)
		default:
			r.Put += float64(t.Calls)
		}
	}
	return r
}

// Sample is the state of a cluster at one time.
type Sample struct {
	Inventory Inventory
	Nodes     []NodeSample // every controller and live broker, once
}

// Prices returns the table of the first broker that has reported one, or else that of a controller, or nil. others
// are the brokers that have another table or machine.
func (s Sample) Prices() (first *Prices, others []int32) {
	var ofController *Prices
	for _, n := range s.Nodes {
		switch r := n.Reading; {
		case r == nil || r.Prices == nil:
		case r.ControllerOnly:
			ofController = r.Prices
		case first == nil:
			first = r.Prices
		case !reflect.DeepEqual(first, r.Prices):
			others = append(others, n.Node)
		}
	}
	return cmp.Or(first, ofController), others
}

// NodeSample is a node with its reading, or the reason why there is none.
type NodeSample struct {
	Node    int32
	Reading *Reading
	Problem string
}
