package stats

import (
	"sync/atomic"

	"github.com/weirmq/weir/broker/objects/merge"
)

// Counters are the broker's plain numbers; cmd turns them into metrics. All are monotonic but
// Connections, Partitions and DormantPartitions.
type Counters struct {
	Connections   atomic.Int64 // open now
	BadRequests   atomic.Int64 // connections closed for what they sent
	Requests      [128]atomic.Int64
	RequestNanos  [128]atomic.Int64 // from the last byte read to the last byte written
	ProduceBytes  atomic.Int64
	ProduceBatch  atomic.Int64
	Duplicates    atomic.Int64 // batches answered as duplicates
	FetchBytes    atomic.Int64
	FetchEmpty    atomic.Int64
	TopicsCreated atomic.Int64
	Partitions    atomic.Int64 // served now
	Merge         merge.Counters

	DormantPartitions atomic.Int64 // those of Partitions that have not begun to open

	FailoverHints    atomic.Int64 // given to Kafka connections
	ConnectionsMoved atomic.Int64 // ended to relieve this broker
	UnmatchedZones   atomic.Int64 // connections with a zone that was no broker's rack

	TrimmedRecords  atomic.Int64 // offsets removed by retention and DeleteRecords
	RetentionErrors atomic.Int64

	ProducerStateBytes, ProducerStateLimit atomic.Int64 // gauges; a limit of 0 is none
	ProducersExpired, ProducersRefused     atomic.Int64

	ClientMemoryBytes, ClientMemoryLimit, ClientMemoryBorrowed atomic.Int64 // gauges; 0 without a limit

	Queues  QueueCounters
	Routing RoutingCounters

	Compactions      atomic.Int64 // committed, counted per partition
	CompactionErrors atomic.Int64
	CompactedBytes   atomic.Int64 // written by committed compactions

	RequestLatency   [128]Buckets // by API key; the sum is RequestNanos
	Errors           [128]ErrorCounts
	WALCommitLatency Histogram
	UploadLatency    Histogram
	StoreReadLatency Histogram

	ProduceThrottled, FetchThrottled, RequestThrottled Throttled // by the quota with the longest throttle
}

// Throttled counts the requests that exceeded a quota, and the sum of their throttle times.
type Throttled struct{ Requests, Nanos atomic.Int64 }

// QueueCounters count messages of queues: Sent and Unroutable where they are accepted, the others at the leader.
type QueueCounters struct {
	Sent, Received atomic.Int64
	// Each message that leaves a queue counts as one of these.
	Accepted, DeadLettered, Expired, Rejected, Exhausted, Purged, Trimmed, Unroutable, Overflowed atomic.Int64
	// Stalls counts how often a queue has kept messages back.
	Stalls atomic.Int64
}

// RoutingCounters count the work of zone routing.
type RoutingCounters struct {
	// Tunnels is a gauge of the client connections for which this broker is the entry.
	Tunnels atomic.Int64
	// EntryBytesIn were read from those clients, and EntryBytesOut written to them.
	EntryBytesIn, EntryBytesOut atomic.Int64
	// Tunneled frames leave this broker in relay objects or directly. The direct ones cross zones, over rpc.
	RelayedBytes, DirectBytes atomic.Int64
	// Puts and Gets are requests for relay objects, hedged ones included.
	Puts, Gets atomic.Int64
	// Fallbacks counts how often frames were sent directly because their relay object was late, missing or corrupt.
	Fallbacks atomic.Int64
}
