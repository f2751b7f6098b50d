package interop

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/internal/faultlog"
	"github.com/weirmq/weir/sim/messaging/queueclient"
)

const (
	codeOutOfRange       = 1
	codeInvalidTimestamp = 32

	readCommitted      = 1
	earliest           = -2
	fetchBytes         = 64 << 10
	retries            = 3
	transactionTimeout = 4000 // milliseconds
)

// writeKafka sends one batch, which may be compressed and may be a transaction.
func (c *Client) writeKafka(messages []*message) {
	if c.settings.transactions && !c.healed && !c.oneIn(3) {
		c.transact(messages)
		return
	}
	c.note(check.Unknown, messages...)
	if c.produce(&kmsg.ProduceRequest{Version: 9}, batch.Plain(), messages) {
		c.note(check.OK, messages...)
	}
}

// transact keeps a transaction open for a while, so that other protocols write and read behind its records.
func (c *Client) transact(messages []*message) {
	id := fmt.Sprint(sharedName, "-", c.id)
	if !slices.Contains(c.transactionalIDs, id) {
		c.transactionalIDs = append(c.transactionalIDs, id)
	}
	producer := c.initProducer(id)
	if producer == nil {
		return
	}
	options := batch.Options{Transactional: true, ProducerID: producer.ProducerID, ProducerEpoch: producer.ProducerEpoch}
	if !c.produce(&kmsg.ProduceRequest{Version: 12, TransactionID: &id}, options, messages) {
		return // its timeout or the next InitProducerId aborts it
	}
	c.pause(pick(c.Rand, 0, 50*time.Millisecond, 500*time.Millisecond))
	commit := c.oneIn(2)
	if commit {
		c.note(check.Unknown, messages...)
	} else {
		c.w.Count(WorkAborted)
	}
	if !commit && c.oneIn(4) {
		return // the same
	}
	ended := c.kafka.Call(&kmsg.EndTxnRequest{
		Version: 5, TransactionalID: id, ProducerID: producer.ProducerID, ProducerEpoch: producer.ProducerEpoch,
		Commit: commit,
	}, retries)
	if commit && ended != nil {
		c.note(check.OK, messages...)
	}
}

// initProducer aborts the open transaction of an id, and returns its next producer or nil.
func (c *Client) initProducer(id string) *kmsg.InitProducerIDResponse {
	resp, _ := c.kafka.Call(&kmsg.InitProducerIDRequest{
		Version: 4, TransactionalID: &id, TransactionTimeoutMillis: transactionTimeout, ProducerID: -1, ProducerEpoch: -1,
	}, retries).(*kmsg.InitProducerIDResponse)
	return resp
}

// produce makes one attempt, and reports whether it was acknowledged.
func (c *Client) produce(req *kmsg.ProduceRequest, options batch.Options, messages []*message) bool {
	codec := batch.Codec(0)
	if c.settings.codecs {
		codec = batch.Codec(c.Rand.IntN(5))
	}
	if codec != 0 && c.settings.compacted { // the cleaner compresses again, and the other codecs cost far more CPU
		codec = batch.Snappy
	}
	var records []batch.Record
	for _, m := range messages {
		m.compressed = codec != 0
		records = append(records, c.recordOf(m))
	}
	data, err := batch.Build(options, records...)
	if err != nil {
		c.w.Fail("build a batch: %w", err)
	}
	req.Acks, req.TimeoutMillis = -1, adminTimeout
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: c.as.stored(), Partitions: []kmsg.ProduceRequestTopicPartition{
		{Partition: c.Rand.Int32N(c.as.partitions), Records: c.w.Compress(data, int8(codec))},
	}}}
	if !c.settings.queue {
		return c.kafka.Call(req, 0) != nil
	}
	// A queue has the default limit for timestamps, which a broker whose clock is behind enforces too early.
	return c.kafka.Call(req, 0, codeInvalidTimestamp) != nil
}

// recordOf gives a message the properties that a Kafka producer can set.
func (c *Client) recordOf(m *message) batch.Record {
	r := batch.Record{Value: []byte(m.body), Timestamp: c.w.Wall().UnixMilli()}
	if m.key != "" {
		r.Key = []byte(m.key)
	}
	if m.body == "" && !c.settings.compacted && c.oneIn(2) { // there it would be a tombstone
		r.Value = nil
		m.set(nullBody, "true")
	}
	for _, name := range m.headerNames() {
		r.Headers = append(r.Headers, batch.Header{Key: name, Value: []byte(m.headers[name])})
	}
	if c.oneIn(2) {
		m.set(rocketMQTag, pick(c.Rand, selectedTag, "other"))
		tag := batch.Header{Key: reservedPrefix + rocketMQTag, Value: []byte(m.properties[rocketMQTag])}
		r.Headers = append(r.Headers, tag)
	}
	return r
}

// fetch reads each partition from its position to its last stable offset, and adds the messages to found.
func (c *Client) fetch(positions map[int32]int64, found map[check.Value]bool) error {
	for partition := range c.as.partitions {
		for more := true; more; {
			from := positions[partition]
			next, end := c.fetchOnce(place{partition, from}, found)
			positions[partition] = max(positions[partition], next)
			more = next < end
			if more && next <= from {
				return fmt.Errorf("fetch from partition %d at offset %d: %w", partition, from, errRequest)
			}
		}
	}
	return nil
}

// fetchOnce returns the next offset and the last stable one. After an error, the second is above the first.
func (c *Client) fetchOnce(from place, found map[check.Value]bool) (next, end int64) {
	wanted := kmsg.NewFetchRequestTopicPartition()
	wanted.Partition, wanted.FetchOffset, wanted.PartitionMaxBytes = from.partition, from.offset, fetchBytes
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.MaxBytes, req.IsolationLevel, req.SessionEpoch = 12, fetchBytes, readCommitted, -1
	req.Topics = []kmsg.FetchRequestTopic{{Topic: c.as.stored(), Partitions: []kmsg.FetchRequestTopicPartition{wanted}}}
	resp, ok := c.kafka.Call(req, retries, codeOutOfRange).(*kmsg.FetchResponse)
	if !ok {
		next = max(from.offset, c.logStart(from.partition))
		return next, next + 1
	}
	got := &resp.Topics[0].Partitions[0]
	next, err := c.scan(from, got, found)
	if err != nil {
		c.w.Violated("fetch from %s at %v: %w", c.as.stored(), from, err)
	}
	return next, got.LastStableOffset
}

// logStart returns 0 if it gets no response.
func (c *Client) logStart(partition int32) int64 {
	resp, ok := c.kafka.Call(&kmsg.ListOffsetsRequest{Version: 6, ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{{
		Topic: c.as.stored(),
		Partitions: []kmsg.ListOffsetsRequestTopicPartition{
			{Partition: partition, CurrentLeaderEpoch: -1, Timestamp: earliest},
		},
	}}}, 0).(*kmsg.ListOffsetsResponse)
	if !ok {
		return 0
	}
	return resp.Topics[0].Partitions[0].Offset
}

// scan checks the committed records of a response, and returns the offset after its batches.
func (c *Client) scan(from place, got *kmsg.FetchResponseTopicPartition, found map[check.Value]bool) (int64, error) {
	next, aborted := from.offset, got.AbortedTransactions
	for data := got.RecordBatches; len(data) > 0; {
		b, err := batch.Parse(data)
		if err != nil {
			return next, err
		}
		covers := func(t kmsg.FetchResponseTopicPartitionAbortedTransaction) bool {
			return t.ProducerID == b.ProducerID() && t.FirstOffset < b.NextOffset()
		}
		if b.Control() {
			aborted = slices.DeleteFunc(aborted, covers)
		} else if !b.Transactional() || !slices.ContainsFunc(aborted, covers) {
			err = c.scanBatch(from, b, found)
		}
		if err != nil {
			return next, err
		}
		next, data = max(next, b.NextOffset()), data[b.Size():]
	}
	return next, nil
}

func (c *Client) scanBatch(from place, b batch.Batch, found map[check.Value]bool) error {
	_ = c.decoder.OpenCompacted(b) // Err repeats it
	for r := (batch.Record{}); c.decoder.Next(&r); {
		if r.Offset < from.offset {
			continue
		}
		m := c.received(kafkaConsumer, kafka, contentOfRecord(&r))
		if m == nil {
			continue
		}
		found[m.value] = true
		if c.settings.queue && m.delayed() { // it is appended again if it waits in the delay topic
			continue
		}
		if err := m.locate(place{from.partition, r.Offset}, c.delayInterrupted); err != nil {
			return err
		}
	}
	return c.decoder.Err()
}

// delayInterrupted reports whether a delayed message that was sent at a time can have been moved to the topic twice.
func (c *Client) delayInterrupted(since int64) bool {
	route := faultlog.Route{Holders: []string{queueclient.DelayTopic}, Targets: []string{c.as.stored()}}
	return c.wire.Interrupted(route, since, c.w.Now())
}

func contentOfRecord(r *batch.Record) content {
	got := newContent(string(r.Value), string(r.Key))
	if r.Value == nil {
		got.set(nullBody, "true")
	}
	for _, h := range r.Headers {
		got.addRecordHeader(h.Key, string(h.Value))
	}
	return got
}
