package replica

import (
	"slices"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/partition"
	"github.com/weirmq/weir/internal/host"
)

// ReadableMachine is the Machine of the offsets topic, the only internal topic that consumers can read.
type ReadableMachine interface {
	// Log is valid once the replica is open.
	Log() Readable
}

// Readable is a coordinator's state as a compacted log without transactions, whose log start offset is 0. No method
// does I/O. Read and Find return ErrNotLeader once the coordinator has stopped.
type Readable interface {
	// Read returns the high watermark, and batches from want.Offset on if that is in the log.
	Read(want *ReadRequest) (batches []batch.Batch, end int64, err error)
	// Find sets q.Found.
	Find(q *OffsetQuery) error
	// Watch unparks p whenever the log grows or the coordinator stops, until Unwatch.
	Watch(p host.Parker)
	Unwatch(p host.Parker)
}

// readable returns the log of partition n of the offsets topic, for a client that expects leaderEpoch; -1 accepts any.
func (t *Topic) readable(n, leaderEpoch int32) (Readable, error) {
	if !t.Has(n) {
		return nil, ErrUnknownPartition
	}
	ref := &t.Partitions[n]
	switch r := ref.Replica; {
	case ref.Offline != "" || ref.Broken || r != nil && r.IsBroken():
		return nil, ErrStorage
	case r == nil || !r.IsOpen():
		return nil, ErrNotLeader
	}
	if err := ref.Replica.checkLeaderEpoch(leaderEpoch); err != nil {
		return nil, err
	}
	return ref.Replica.Machine.(ReadableMachine).Log(), nil
}

// readOffsetsTopic is Fetch.Read for the offsets topic.
func (f *Fetch) readOffsetsTopic(t *Topic, want *ReadRequest) (ReadResult, error) {
	out := ReadResult{HighWatermark: -1, LastStable: -1, LogStart: -1}
	log, err := t.readable(want.Partition, want.LeaderEpoch)
	if err != nil {
		return out, err
	}
	request := *want // a copy, or want would escape through the interface and allocate for every partition
	// A read may scan the whole index, so a fetch that repeats the partition gets its records once.
	request.NoRecords = request.NoRecords || slices.Contains(f.logs, log)
	batches, end, err := log.Read(&request)
	if err != nil {
		return out, err
	}
	out.HighWatermark, out.LastStable, out.LogStart = end, end, 0
	if want.Offset < 0 || want.Offset > end {
		f.outOfRange = true
		return out, partition.ErrOffsetOutOfRange
	}
	f.logs = append(f.logs, log)
	next := want.Offset
	if len(batches) > 0 {
		out.Records = f.consumer.ps.storage.Engine.NewRead()
	}
	for _, b := range batches {
		next = b.NextOffset()
		out.Records.Add(b.BaseOffset(), uint32(next-b.BaseOffset()), b)
	}
	out.Truncated = next < end
	return out, nil
}

// findInOffsetsTopic is findOffset for the offsets topic. It waits for a coordinator that is loading, because the
// request that created the topic may have come from the same client.
func findInOffsetsTopic(sc *host.Scope, until host.Time, q *OffsetQuery) error {
	if t := q.Topic; t.Has(q.Partition) && t.Partitions[q.Partition].Replica != nil {
		sc, cancel := sc.Child(until)
		defer cancel()
		_ = t.Partitions[q.Partition].Replica.opened.Wait(sc) // readable reports the outcome
	}
	log, err := q.Topic.readable(q.Partition, q.LeaderEpoch)
	if err != nil {
		return err
	}
	return log.Find(q)
}
