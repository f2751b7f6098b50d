package workload

import (
	"encoding/binary"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/check"
)

// fetch reads on from the client's position in a partition, or from the beginning.
func (a *actor) fetch(sc *host.Scope, o *Op) {
	if o.Rewind {
		a.positions[o.Partition] = 0
	}
	if o.Rewind || a.session[o.Partition] == 0 {
		a.assign(o.Partition)
	}
	if o.Slow > 0 {
		a.c.count(fault.SlowConsumer)
	}
	op := a.begin(check.Fetch, o.Partition)
	op.Session = a.session[o.Partition]
	op.Offset = a.positions[o.Partition]
	part, err := a.sendFetch(sc, topicName, o.Partition, op.Offset, o.MaxBytes, int32(o.Wait/1e6))
	if err != nil {
		return // a read that was not answered says nothing
	}
	a.consume(sc, op, part)
}

// consume records one partition of the response to op, and advances the client's position.
func (a *actor) consume(sc *host.Scope, op check.Op, part *kmsg.FetchResponseTopicPartition) {
	if part.ErrorCode == codeOutOfRange && a.c.trims != nil {
		a.resetPosition(sc, op.Index, op.Call)
		return
	}
	switch part.ErrorCode {
	case 0:
	case codeNotLeader, codeUnknownTopic, codeUnknownTopicID, codeLeaderNotAvail, codeStorage:
		return
	default:
		a.c.fail(oracleAnswer, "fetch of client %d from %s at offset %d: unexpected error code %d",
			a.id, op.Partition, op.Offset, part.ErrorCode)
		return
	}
	read, err := a.c.batches.read(op.Partition, part.RecordBatches, op.Offset)
	if err != nil {
		a.c.fail(oracleAnswer, "fetch of client %d from %s at offset %d: %w", a.id, op.Partition, op.Offset, err)
		return
	}
	op.Records = read.records
	op.HighWatermark, op.LastStable, op.LogStart = part.HighWatermark, part.LastStableOffset, part.LogStartOffset
	a.positions[op.Index] = read.next(op.Offset)
	a.record(op, check.OK)
}

// assign begins a session of reading a partition.
func (a *actor) assign(p int32) {
	a.session[p]++
	op := a.begin(check.Assign, p)
	op.Session = a.session[p]
	a.record(op, check.OK)
}

func (a *actor) sendFetch(
	sc *host.Scope, topic string, p int32, offset int64, maxBytes, wait int32,
) (*kmsg.FetchResponseTopicPartition, error) {
	req := kmsg.NewPtrFetchRequest()
	req.SetVersion(7 + int16(a.id%6)) // up to 12: topics by name
	req.MinBytes, req.MaxBytes, req.MaxWaitMillis = 1, maxBytes, wait
	req.SessionEpoch = -1
	t := kmsg.NewFetchRequestTopic()
	t.Topic = topic
	if id := a.idOf(topic); id != ([16]byte{}) {
		req.SetVersion(13 + int16(a.id%6))
		t.TopicID = id
	}
	rp := kmsg.NewFetchRequestTopicPartition()
	rp.Partition, rp.FetchOffset, rp.PartitionMaxBytes, rp.CurrentLeaderEpoch = p, offset, maxBytes, -1
	t.Partitions = append(t.Partitions, rp)
	req.Topics = append(req.Topics, t)
	// Whoever mixes topics up shows it here. The other topic may have another leader, and a calm period allows no refusal.
	if a.both && t.TopicID == ([16]byte{}) && offset%4 == 3 && !a.c.isCalm() {
		more := kmsg.NewFetchRequestTopic()
		more.Topic = adminTopic
		rp.Partition, rp.FetchOffset, rp.PartitionMaxBytes = 0, 0, 1<<10
		more.Partitions = append(more.Partitions, rp)
		req.Topics = append(req.Topics, more)
	}
	resp, err := a.wire.do(sc, req)
	if err != nil {
		return nil, err
	}
	topics := resp.(*kmsg.FetchResponse).Topics
	if len(topics) != len(req.Topics) || len(topics[0].Partitions) != 1 {
		return nil, fmt.Errorf("%w: malformed fetch response", errNoAnswer)
	}
	part := &topics[0].Partitions[0]
	if exceedsLimit(part.RecordBatches, maxBytes) {
		a.c.fail(oracleAnswer, "fetch of client %d from %s-%d at offset %d: %d bytes exceed the limit of %d",
			a.id, topic, p, offset, len(part.RecordBatches), maxBytes)
	}
	return part, nil
}

// exceedsLimit reports whether a response is larger than its request allows. Only its first batch may be.
func exceedsLimit(batches []byte, maxBytes int32) bool {
	const sizeAt, sizeEnd = 8, 12
	if len(batches) <= max(int(maxBytes), sizeEnd) {
		return false
	}
	return len(batches) > sizeEnd+int(binary.BigEndian.Uint32(batches[sizeAt:]))
}

// listEnd asks for the high watermark, which must be linearizable.
func (a *actor) listEnd(sc *host.Scope, o *Op) {
	op := a.begin(check.ListEnd, o.Partition)
	r, err := a.sendListOffsets(sc, topicName, o.Partition, -1)
	if err != nil || r.ErrorCode != 0 {
		return
	}
	op.Offset, op.LeaderEpoch = r.Offset, r.LeaderEpoch
	a.c.told(&op)
	a.record(op, check.OK)
}

func (a *actor) sendListOffsets(
	sc *host.Scope, topic string, p int32, timestamp int64,
) (*kmsg.ListOffsetsResponseTopicPartition, error) {
	req := kmsg.NewPtrListOffsetsRequest()
	req.SetVersion(5 + int16(a.id%3))
	if timestamp == latestTime {
		req.SetVersion(7)
	}
	req.ReplicaID = -1
	t := kmsg.NewListOffsetsRequestTopic()
	t.Topic = topic
	rp := kmsg.NewListOffsetsRequestTopicPartition()
	rp.Partition, rp.Timestamp, rp.CurrentLeaderEpoch = p, timestamp, -1
	t.Partitions = append(t.Partitions, rp)
	req.Topics = append(req.Topics, t)
	resp, err := a.wire.do(sc, req)
	if err != nil {
		return nil, err
	}
	topics := resp.(*kmsg.ListOffsetsResponse).Topics
	if len(topics) != 1 || len(topics[0].Partitions) != 1 {
		return nil, fmt.Errorf("%w: malformed list offsets response", errNoAnswer)
	}
	return &topics[0].Partitions[0], nil
}

// readBackBytes is the most that one fetch of the second phase asks for.
const readBackBytes = 16 << 10

// readLog reads a partition from its log start offset to its high watermark.
func (a *actor) readLog(sc *host.Scope, p int32) (reading, error) {
	log := reading{Log: check.Log{Partition: check.Partition{Topic: topicName, Index: p}}}
	start, err := a.sendListOffsets(sc, topicName, p, -2)
	if err != nil {
		return log, err
	}
	end, err := a.sendListOffsets(sc, topicName, p, -1)
	if err != nil {
		return log, err
	}
	if start.ErrorCode != 0 || end.ErrorCode != 0 {
		return log, fmt.Errorf("list offsets of %s: codes %d, %d", log.Partition, start.ErrorCode, end.ErrorCode)
	}
	log.Start = start.Offset
	a.c.trims.explain(&log.Log)
	a.byID = p%2 == 1
	n := end.Offset - start.Offset
	log.Values, log.times, log.epochs = make([]check.Value, n), make([]int64, n), make([]int32, n)
	for at := start.Offset; at < end.Offset; {
		r, err := a.sendFetch(sc, topicName, p, at, readBackBytes, 100)
		if err != nil {
			return log, err
		}
		if r.ErrorCode != 0 {
			return log, fmt.Errorf("read %s at offset %d: code %d", log.Partition, at, r.ErrorCode)
		}
		read, err := a.c.batches.read(log.Partition, r.RecordBatches, at)
		if err != nil {
			return log, err
		}
		for k, rec := range read.records {
			if i := rec.Offset - start.Offset; i < n {
				log.Values[i], log.times[i], log.epochs[i] = rec.Value, read.origins[k].time, read.origins[k].epoch
			}
		}
		next := read.next(at)
		if next == at {
			return log, fmt.Errorf("read %s at offset %d of %d: nothing came", log.Partition, at, end.Offset)
		}
		at = next
	}
	for i, epoch := range log.epochs {
		if k := len(log.Epochs); log.Values[i] != 0 && (k == 0 || log.Epochs[k-1].Epoch != epoch) {
			log.Epochs = append(log.Epochs, check.EpochStart{Epoch: epoch, From: log.Start + int64(i)})
		}
	}
	return log, nil
}
