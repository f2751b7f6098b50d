package workload

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/klauspost/compress/s2"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/spec"
)

// abortMarkerKey is the key of a control record of version 0 and type abort.
var abortMarkerKey = []byte{0, 0, 0, 0}

// readCommitted runs an operation of a read_committed consumer.
func (a *actor) readCommitted(sc *host.Scope, op *Op) {
	if a.c.history.Transactions == nil {
		return
	}
	p := txnPartitions[op.Partition]
	if op.Kind == OpListStable {
		a.listStable(sc, p)
		for i := range a.c.settings.Clients {
			if c := &a.c.settings.Clients[i]; c.Role == RoleTransformer && inputOf(c).Partition == p {
				a.fetchTxnOffset(sc, inputOf(c), a.id%2 == 0, 0)
			}
		}
		return
	}
	if op.Rewind {
		a.positions[op.Partition] = 0
	}
	if read, _, ok := a.fetchCommittedRecords(sc, p, a.positions[op.Partition], op.MaxBytes, op.Wait); ok {
		a.positions[op.Partition] = read.To
	}
}

func (a *actor) listStable(sc *host.Scope, p check.Partition) {
	call := a.now()
	if stable, ok := a.listOffset(sc, p, -1, readCommittedLevel); ok {
		h := a.c.history.Transactions
		h.Reads = append(h.Reads, check.CommittedRead{Partition: p, Call: call, Return: a.now(), LastStable: stable,
			HighWatermark: check.NoMark})
	}
}

func (a *actor) listOffset(sc *host.Scope, p check.Partition, timestamp int64, isolation int8) (int64, bool) {
	x := a.call(sc, &kmsg.ListOffsetsRequest{
		Version: 5 + int16(a.id%3), ReplicaID: -1, IsolationLevel: isolation,
		Topics: []kmsg.ListOffsetsRequestTopic{{Topic: p.Topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{
			{Partition: p.Index, CurrentLeaderEpoch: -1, Timestamp: timestamp},
		}}},
	}, a.wire.leaderRetries)
	if !a.succeeded(x) {
		return 0, false
	}
	return x.resp.(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].Offset, true
}

// trimPayments deletes all but the last op.Keep offsets of a partition.
func (a *actor) trimPayments(sc *host.Scope, op *Op) {
	h, p := a.c.history.Transactions, txnPartitions[op.Partition]
	if h == nil {
		return
	}
	end, ok := a.listOffset(sc, p, -1, 0)
	if !ok || end <= op.Keep {
		return
	}
	h.Logs[op.Partition].Deleted = max(h.Logs[op.Partition].Deleted, end-op.Keep)
	a.succeeded(a.call(sc, deleteRecordsRequest(p, end-op.Keep), 0))
}

// fetchTxnOffset reads a transformer's committed offset.
func (a *actor) fetchTxnOffset(sc *host.Scope, p check.GroupPartition, stable bool, retries int) (int64, bool) {
	read := check.OffsetRead{GroupPartition: p, Call: a.now(), Stable: stable, Txn: -1}
	req := offsetFetchAt(7+int16(a.c.ops%3), p.Group, p.Topic, p.Index)
	req.RequireStable = stable
	x := a.call(sc, req, retries)
	if !a.succeeded(x) {
		return 0, false
	}
	got := &x.resp.(*kmsg.OffsetFetchResponse).Topics[0].Partitions[0]
	if got.Metadata != nil {
		if txn, err := strconv.Atoi(*got.Metadata); err == nil {
			read.Txn = txn
		}
	}
	read.Return, read.Offset = a.now(), got.Offset
	h := a.c.history.Transactions
	h.Offsets = append(h.Offsets, read)
	return read.Offset, true
}

// fetchCommittedRecords fetches from a transactional topic and adds the result to the history.
func (a *actor) fetchCommittedRecords(
	sc *host.Scope, p check.Partition, from int64, maxBytes int32, wait host.Time,
) (read check.CommittedRead, markers []check.TxnMarker, ok bool) {
	fetched, ok := a.fetchAtReadCommitted(sc, p, from, maxBytes, wait, nil)
	if ok {
		h := a.c.history.Transactions
		fetched.Txn = a.openTxn
		h.Reads = append(h.Reads, fetched.CommittedRead)
		a.c.stateJudge.tell(p, spec.Marks{Start: fetched.logStart, Stable: fetched.LastStable, End: fetched.HighWatermark})
	}
	return fetched.CommittedRead, fetched.markers, ok
}

// committedFetch is what Kafka's consumer makes of a response at read_committed.
type committedFetch struct {
	check.CommittedRead
	markers  []check.TxnMarker
	logStart int64
	batches  []batch.Batch
}

// recordVisitor is shown each record that a consumer delivers. It may be nil.
type recordVisitor func(batch.Batch, *kmsg.Record)

// fetchAtReadCommitted fetches from an offset or, if that was deleted, from the log start offset.
func (a *actor) fetchAtReadCommitted(
	sc *host.Scope, p check.Partition, from int64, maxBytes int32, wait host.Time, visit recordVisitor,
) (read committedFetch, ok bool) {
	read.CommittedRead = check.CommittedRead{Partition: p, Call: a.now(), From: from, To: from}
	req, part := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	req.Version, req.IsolationLevel, req.SessionEpoch = 7+int16(a.id%6), readCommittedLevel, -1
	req.MinBytes, req.MaxBytes, req.MaxWaitMillis = 1, maxBytes, int32(wait.Sub(0).Milliseconds())
	part.Partition, part.FetchOffset, part.PartitionMaxBytes = p.Index, from, maxBytes
	req.Topics = []kmsg.FetchRequestTopic{{Topic: p.Topic, Partitions: []kmsg.FetchRequestTopicPartition{part}}}
	x := a.call(sc, req, a.wire.leaderRetries)
	if x.code == codeOutOfRange {
		start, ok := a.listOffset(sc, p, earliestTime, readCommittedLevel)
		if ok && start > from {
			return a.fetchAtReadCommitted(sc, p, start, maxBytes, wait, visit)
		} else if !ok || a.c.history.MayBeStale(read.Call, a.now()) {
			return read, false
		}
	}
	if !a.succeeded(x) {
		return read, false
	}
	got := &x.resp.(*kmsg.FetchResponse).Topics[0].Partitions[0]
	read.Return, read.LastStable, read.HighWatermark = a.now(), got.LastStableOffset, got.HighWatermark
	read.logStart = got.LogStartOffset
	err := read.dropAborted(got, visit)
	if err == nil {
		err = a.checkShape(&read, got.AbortedTransactions)
	}
	if err != nil {
		a.c.fail(oracleAnswer, "read_committed fetch of client %d from %s at offset %d: %w", a.id, p, from, err)
		return read, false
	}
	return read, true
}

// dropAborted fills in the markers of a response, and the records that a consumer would deliver from it.
func (read *committedFetch) dropAborted(got *kmsg.FetchResponseTopicPartition, visit recordVisitor) error {
	pending, aborting := got.AbortedTransactions, map[int64]bool{}
	slices.SortFunc(pending, func(a, b kmsg.FetchResponseTopicPartitionAbortedTransaction) int {
		return cmp.Compare(a.FirstOffset, b.FirstOffset)
	})
	for data := got.RecordBatches; len(data) > 0; {
		b, err := batch.Parse(data)
		if err != nil {
			return err
		}
		records, err := decodeSparse(b)
		if err != nil {
			return fmt.Errorf("batch at offset %d: %w", b.BaseOffset(), err)
		}
		for ; len(pending) > 0 && pending[0].FirstOffset < b.NextOffset(); pending = pending[1:] {
			aborting[pending[0].ProducerID] = true
		}
		for _, rec := range records {
			offset := b.BaseOffset() + int64(rec.OffsetDelta)
			if b.Control() {
				read.markers = append(read.markers, check.TxnMarker{Offset: offset, ProducerID: b.ProducerID()})
				aborting[b.ProducerID()] = aborting[b.ProducerID()] && !bytes.Equal(rec.Key, abortMarkerKey)
			} else if offset >= read.To && (!b.Transactional() || !aborting[b.ProducerID()]) {
				read.Records = append(read.Records, check.Record{Offset: offset, Value: tokenOf(&rec)})
				if visit != nil {
					visit(b, &rec)
				}
			}
		}
		read.batches = append(read.batches, b)
		read.To, data = max(read.To, b.NextOffset()), data[b.Size():]
	}
	return nil
}

// tokenOf returns the value that a record's token names, or 0, which the checkers report as never produced.
func tokenOf(rec *kmsg.Record) check.Value {
	token := rec.Value
	if token == nil && len(rec.Headers) == 1 && rec.Headers[0].Key == tokenHeader {
		token = rec.Headers[0].Value
	}
	if value, ok := parseToken(token); ok {
		return value
	}
	return 0
}

// decodeSparse returns the records of a batch with no codec or snappy. Unlike batch.Decoder, it accepts the gaps of
// compaction.
func decodeSparse(b batch.Batch) (records []kmsg.Record, err error) {
	if b.ComputeCRC() != b.CRC() {
		return nil, errors.New("checksum mismatch")
	}
	rest := b.Payload()
	if b.Codec() == batch.Snappy {
		if rest, err = s2.Decode(nil, rest); err != nil {
			return nil, err
		}
	}
	for len(rest) > 0 {
		var rec kmsg.Record
		if err := rec.ReadFrom(rest); err != nil {
			return nil, err
		}
		records, rest = append(records, rec), rest[min(len(rest), len(rec.AppendTo(nil))):]
	}
	if len(records) != int(b.Count()) {
		return nil, fmt.Errorf("it has %d records and declares %d", len(records), b.Count())
	}
	return records, nil
}
