//go:build integration && kafka

package conformance

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// batch is a record batch whose fields a case may falsify before encode computes its length and CRC.
type batch struct{ kmsg.RecordBatch }

// newBatch has one keyless record for each value, with timestamps that rise by 10 from first.
func newBatch(first int64, values ...string) batch {
	last := int32(len(values) - 1)
	b := kmsg.RecordBatch{
		Magic: 2, LastOffsetDelta: last, FirstTimestamp: first, MaxTimestamp: first + 10*int64(last),
		ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1, NumRecords: last + 1, PartitionLeaderEpoch: -1,
	}
	for i, v := range values {
		r := kmsg.Record{OffsetDelta: int32(i), TimestampDelta64: 10 * int64(i), Value: []byte(v)}
		r.Length = int32(len(r.AppendTo(nil)) - 1)
		b.Records = r.AppendTo(b.Records)
	}
	return batch{b}
}

func (b batch) encode() []byte {
	raw := b.AppendTo(nil)
	binary.BigEndian.PutUint32(raw[8:], uint32(len(raw)-12))
	setCRC(raw)
	return raw
}

func (b batch) with(edit func(*batch)) []byte {
	b.Records = slices.Clone(b.Records)
	edit(&b)
	return b.encode()
}

func (b batch) from(producer int64, epoch int16, sequence int32) []byte {
	b.ProducerID, b.ProducerEpoch, b.FirstSequence = producer, epoch, sequence
	return b.encode()
}

func compress(b *batch) {
	var buf bytes.Buffer
	w := gzip.NewWriter(&buf)
	_, _ = w.Write(b.Records) // a bytes.Buffer does not fail
	_ = w.Close()
	b.Attributes, b.Records = 1, buf.Bytes()
}

func produce(topic string, partition int32, records []byte) *kmsg.ProduceRequest {
	return &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 60000, Topics: []kmsg.ProduceRequestTopic{{
		Topic: topic, TopicID: topicID(topic),
		Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: records}},
	}}}
}

func produceCases(r *run) {
	t, b := r.topic("t", 1, "max.message.bytes", "1000"), newBatch(1000, "a", "b", "c")
	r.ask("valid", produce(t, 0, b.encode()))
	r.ask("gzip", produce(t, 0, b.with(compress)))
	r.ask("unknown topic", produce("missing", 0, b.encode()))
	r.ask("unknown partition", produce(t, 5, b.encode()))
	r.ask("internal topic", produce("__consumer_offsets", 0, b.encode()))
	r.ask("too large", produce(t, 0, newBatch(1000, strings.Repeat("x", 1000)).encode()))
	req := produce(t, 0, b.encode())
	req.Acks = 2
	r.ask("invalid acks", req)
	r.ask("first sequence", produce(t, 0, b.from(5000, 1, 0)))
	r.ask("duplicate sequence", produce(t, 0, b.from(5000, 1, 0)))
	r.ask("sequence gap", produce(t, 0, b.from(5000, 1, 9)))
	r.ask("older epoch", produce(t, 0, b.from(5000, 0, 3)))
	r.ask("newer epoch with a gap", produce(t, 0, b.from(5000, 2, 3)))
	r.ask("newer epoch", produce(t, 0, b.from(5000, 2, 0)))
	r.ask("unknown producer", produce(t, 0, b.from(5001, 0, 7)))
	r.ask("log", fetch(t, 0, 0))
	r.ask("before the partition exists", produce(t, 1, b.from(5002, 0, 0)))
	r.ask("setup", createPartitions(t, 2))
	r.ask("setup", produce(t, 1, b.encode()))
	r.ask("overtaking a rejected batch", produce(t, 1, b.from(5002, 0, 3)))
	malformedCases(r, b)
	transactionalProduceCases(r)
}

// malformedCases gives each batch its own partition, so that one that is wrongly stored affects no other case. Null
// records are missing because Kafka does not respond to them.
func malformedCases(r *run, b batch) {
	badCRC := b.encode()
	badCRC[17]++
	cases := []struct {
		name    string
		records []byte
	}{
		{"empty", []byte{}},
		{"wrong CRC", badCRC},
		{"truncated", b.encode()[:70]},
		{"two batches", append(b.encode(), b.encode()...)},
		{"magic 1", b.with(func(b *batch) { b.Magic = 1 })},
		{"no records", newBatch(1000).encode()},
		{"count too low", b.with(func(b *batch) { b.NumRecords, b.LastOffsetDelta = 2, 1 })},
		{"count too high", b.with(func(b *batch) { b.NumRecords, b.LastOffsetDelta = 4, 3 })},
		{"wrong last offset", b.with(func(b *batch) { b.LastOffsetDelta = 5 })},
		{"base offset", b.with(func(b *batch) { b.FirstOffset = 5 })},
		{"control batch", b.with(func(b *batch) { b.Attributes = 0x20 })},
		{"invalid gzip", b.with(func(b *batch) { b.Attributes = 1 })},
		{"negative sequence", b.from(5000, 0, -1)},
	}
	t := r.topic("malformed", int32(len(cases)))
	for i, c := range cases {
		r.ask("malformed: "+c.name, produce(t, int32(i), c.records))
	}
	r.ask("malformed: no key", produce(r.topic("compacted", 1, "cleanup.policy", "compact"), 0, b.encode()))
}

// filledTopic has offsets 0 to 4 in two batches in partition 0, and nothing in partition 1.
func filledTopic(r *run) string {
	t := r.topic("t", 2)
	r.ask("setup", produce(t, 0, newBatch(2000, "a", "b", "c").encode()))
	r.ask("setup", produce(t, 0, newBatch(1000, "d", "e").encode()))
	return t
}

func fetch(topic string, partition int32, offset int64) *kmsg.FetchRequest {
	req, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = partition, offset, 1<<20
	req.ReplicaID, req.SessionEpoch = -1, -1
	req.Topics = []kmsg.FetchRequestTopic{
		{Topic: topic, TopicID: topicID(topic), Partitions: []kmsg.FetchRequestTopicPartition{p}},
	}
	return req
}

func fetchCases(r *run) {
	t := filledTopic(r)
	r.ask("from the start", fetch(t, 0, 0))
	r.ask("inside a batch", fetch(t, 0, 4))
	r.ask("at the end", fetch(t, 0, 5))
	r.ask("past the end", fetch(t, 0, 6))
	r.ask("negative offset", fetch(t, 0, -1))
	r.ask("empty partition", fetch(t, 1, 0))
	r.ask("unknown partition", fetch(t, 5, 0))
	r.ask("unknown topic", fetch("missing", 0, 0))
	variant := func(name string, edit func(*kmsg.FetchRequest, *kmsg.FetchRequestTopicPartition)) {
		req := fetch(t, 0, 0)
		edit(req, &req.Topics[0].Partitions[0])
		r.ask(name, req)
	}
	type (
		request   = kmsg.FetchRequest
		partition = kmsg.FetchRequestTopicPartition
	)
	variant("one byte", func(_ *request, p *partition) { p.PartitionMaxBytes = 1 })
	variant("future leader epoch", func(_ *request, p *partition) { p.CurrentLeaderEpoch = 5 })
	variant("read committed", func(req *request, _ *partition) { req.IsolationLevel = 1 })
	variant("session: new", func(req *request, _ *partition) { req.SessionEpoch = 0 })
	variant("session: unknown", func(req *request, _ *partition) { req.SessionID, req.SessionEpoch = 77, 1 })
}

func listOffsets(topic string, partition int32, timestamp int64) *kmsg.ListOffsetsRequest {
	return &kmsg.ListOffsetsRequest{ReplicaID: -1, TimeoutMillis: 60000, Topics: []kmsg.ListOffsetsRequestTopic{{
		Topic: topic,
		Partitions: []kmsg.ListOffsetsRequestTopicPartition{
			{Partition: partition, CurrentLeaderEpoch: -1, Timestamp: timestamp},
		},
	}}}
}

func listOffsetsCases(r *run) {
	t := filledTopic(r)
	for partition, state := range []string{"filled", "empty"} {
		for i, name := range []string{"latest", "earliest", "largest", "local", "tiered", "pending", "invalid"} {
			r.ask(name+", "+state, listOffsets(t, int32(partition), int64(-1-i)))
		}
		for _, timestamp := range []int64{0, 1005, 2010, 2011, 9000} {
			r.ask("timestamp, "+state, listOffsets(t, int32(partition), timestamp))
		}
	}
	r.ask("unknown partition", listOffsets(t, 5, -1))
	r.ask("unknown topic", listOffsets("missing", 0, -1))
	r.ask("invalid target of an unknown topic", listOffsets("missing", 0, -7))
	req := listOffsets(t, 0, -1)
	req.Topics[0].Partitions[0].CurrentLeaderEpoch = 5
	r.ask("future leader epoch", req)
	req = listOffsets(t, 0, -1)
	req.Topics[0].Partitions = slices.Repeat(req.Topics[0].Partitions, 2)
	r.ask("repeated partition", req)
}

func deleteRecords(topic string, partition int32, offset int64) *kmsg.DeleteRecordsRequest {
	return &kmsg.DeleteRecordsRequest{TimeoutMillis: 60000, Topics: []kmsg.DeleteRecordsRequestTopic{
		{Topic: topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Partition: partition, Offset: offset}}},
	}}
}

func deleteRecordsCases(r *run) {
	t := filledTopic(r)
	for _, offset := range []int64{0, 6, -2, 1, 0, 4, -1} {
		r.ask("offset", deleteRecords(t, 0, offset))
		r.ask("after deletion", listOffsets(t, 0, -2))
		r.ask("after deletion", fetch(t, 0, 1))
	}
	r.ask("unknown partition", deleteRecords(t, 5, 0))
	r.ask("unknown topic", deleteRecords("missing", 0, 0))
	r.ask("compacted topic", deleteRecords(r.topic("compacted", 1, "cleanup.policy", "compact"), 0, 0))
}

func initProducerIDCases(r *run) {
	initialize := func(name string, transactionalID *string, id int64, epoch int16) {
		r.ask(name, &kmsg.InitProducerIDRequest{TransactionalID: transactionalID, ProducerID: id, ProducerEpoch: epoch})
	}
	initialize("new", nil, -1, -1)
	initialize("existing", nil, 5, 0)
	initialize("id without epoch", nil, 5, -1)
	initialize("empty transactional id", new(""), -1, -1)
	initTransactionsCases(r)
}

func leaderEpoch(topic string, partition, current, epoch int32) *kmsg.OffsetForLeaderEpochRequest {
	return &kmsg.OffsetForLeaderEpochRequest{ReplicaID: -1, Topics: []kmsg.OffsetForLeaderEpochRequestTopic{{
		Topic: topic,
		Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{
			{Partition: partition, CurrentLeaderEpoch: current, LeaderEpoch: epoch},
		},
	}}}
}

func leaderEpochCases(r *run) {
	t := filledTopic(r)
	r.ask("current", leaderEpoch(t, 0, 0, 0))
	r.ask("empty partition", leaderEpoch(t, 1, -1, 0))
	r.ask("future epoch", leaderEpoch(t, 0, -1, 5))
	r.ask("no epoch", leaderEpoch(t, 0, -1, -1))
	r.ask("future leader", leaderEpoch(t, 0, 5, 0))
	r.ask("unknown partition", leaderEpoch(t, 5, -1, 0))
	r.ask("unknown topic", leaderEpoch("missing", 0, -1, 0))
}
