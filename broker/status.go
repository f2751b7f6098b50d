package broker

import (
	"time"

	"github.com/weirmq/weir/controller/elastic/load"
	"github.com/weirmq/weir/objectstore/bandwidth"
	"github.com/weirmq/weir/wal/stream"
	"github.com/weirmq/weir/wal/zonal"
)

// Addr is where the broker listens.
func (b *Broker) Addr() string { return b.server.Addr() }

// Advertised is the address that clients are told.
func (b *Broker) Advertised() string { return b.member.Advertised() }

// Epoch is the broker epoch that Start registered, or 0. Call it after Start has returned.
func (b *Broker) Epoch() int64 { return b.member.Epoch }

// Counters returns the broker's numbers.
func (b *Broker) Counters() *Counters { return &b.counters }

// Engine returns the broker's streams, for their numbers.
func (b *Broker) Engine() *stream.Engine { return b.storage.Engine }

// ZonalStats returns what the broker's WAL has done with zonal stores.
func (b *Broker) ZonalStats() zonal.Stats { return b.storage.ZonalStats() }

// Log returns the broker's WAL, for its numbers.
func (b *Broker) Log() Log { return b.storage.Log }

// Recovery returns what the start found in the WAL.
func (b *Broker) Recovery() Recovered { return b.storage.Recovered }

// DurableEnds returns, by stream, the offset after the last durable record of each partition that the broker has
// open. After Stop it has acknowledged nothing beyond them.
func (b *Broker) DurableEnds() map[uint64]int64 { return b.replicas.DurableEnds() }

// Traffic returns the counters of each partition that the broker has open.
func (b *Broker) Traffic() []load.Counters { return b.replicas.Traffic() }

// ChangedTraffic returns the counters that have changed since its last call. It returns false instead if partitions may
// have opened or closed.
func (b *Broker) ChangedTraffic() (changed []load.Counters, ok bool) {
	return b.replicas.ChangedTraffic()
}

// PartitionVisits counts how often the broker's periodic tasks have looked at a partition. Idle partitions add nothing.
func (b *Broker) PartitionVisits() uint64 { return b.partitions.Visits() }

// Stalled reports whether the broker's WAL or uploads have stopped making progress.
func (b *Broker) Stalled() bool {
	const uploadMax = 30 * time.Second
	syncMax := 2 * time.Second
	if b.cfg.ObjectWAL { // a PUT takes seconds on a full network link, which the balancer has to relieve
		syncMax = 10 * time.Second
	}
	l := b.storage.Load()
	return time.Duration(l.SyncAge) > syncMax || l.UploadStall > b.cfg.Stream.UploadAge+uploadMax
}

// AnswerMemory returns what answers to Fetch hold now.
func (b *Broker) AnswerMemory() AnswerMemory { return b.server.AnswerMemory() }

// Bandwidth returns the node's bandwidth limiter.
func (b *Broker) Bandwidth() *bandwidth.Limiter { return b.storage.Bandwidth() }

// WALUsage returns the bytes that the WAL of a started broker holds, and the bytes at which it is full. The capacity of
// an object WAL varies with the size of its objects.
func (b *Broker) WALUsage() (used, capacity int64) { return b.storage.WALUsage() }
