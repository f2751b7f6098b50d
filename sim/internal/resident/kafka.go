package resident

import (
	"encoding/binary"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/batch"
)

const fetchBytes = 1 << 20

// kafkaProducer writes batches of one record to the application's partition.
type kafkaProducer struct {
	leader          *route
	next            batch.Options
	transactionalID *string
}

func (p *kafkaProducer) send(body string) error {
	c := p.leader
	records, err := batch.Build(p.next, batch.Record{Value: []byte(body), Timestamp: c.h.Wall().UnixMilli()})
	if err != nil {
		return err
	}
	_, err = ask(c, &kmsg.ProduceRequest{
		// The broker times out first, so that the client keeps the connection.
		Version: 8, Acks: -1, TimeoutMillis: int32((requestTimeout - time.Second).Milliseconds()),
		TransactionID: p.transactionalID,
		Topics: []kmsg.ProduceRequestTopic{{
			Topic: c.Name, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: records}},
		}},
	}, func(r *kmsg.ProduceResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
	if p.next.ProducerID != batch.NoProducer {
		p.next.BaseSequence++
	}
	return err
}

// initID gets the producer's id and epoch.
func (p *kafkaProducer) initID(from *route) error {
	resp, err := ask(from, &kmsg.InitProducerIDRequest{
		Version: 1, TransactionalID: p.transactionalID, TransactionTimeoutMillis: int32(time.Minute.Milliseconds()),
	}, func(r *kmsg.InitProducerIDResponse) int16 { return r.ErrorCode })
	if err != nil {
		return err
	}
	p.next = batch.Options{
		ProducerID: resp.ProducerID, ProducerEpoch: resp.ProducerEpoch, Transactional: p.transactionalID != nil,
	}
	return nil
}

func produceKafka(c *client) error {
	p := kafkaProducer{leader: leaderOf(c), next: batch.Plain()}
	return c.produce(p.send)
}

func produceIdempotently(c *client) error {
	p := kafkaProducer{leader: leaderOf(c)}
	if err := p.initID(p.leader); err != nil {
		return err
	}
	return c.produce(p.send)
}

func fetchRequest(c *client) *kmsg.FetchRequest {
	partition := kmsg.NewFetchRequestTopicPartition()
	partition.FetchOffset = c.offset
	partition.PartitionMaxBytes = fetchBytes
	req := kmsg.NewPtrFetchRequest()
	req.Version = 11
	req.IsolationLevel = 1 // read_committed
	req.MinBytes = 1
	req.MaxWaitMillis = int32(c.Poll.Milliseconds())
	req.Topics = []kmsg.FetchRequestTopic{{Topic: c.Name, Partitions: []kmsg.FetchRequestTopicPartition{partition}}}
	return req
}

func consumeKafka(c *client) error { return fetchAnd(c, func(string) error { return nil }) }

// fetchAnd reads the application's partition, and calls acknowledge after each record.
func fetchAnd(c *client, acknowledge func(body string) error) error {
	leader := leaderOf(c)
	for {
		resp, err := ask(leader, fetchRequest(c), func(r *kmsg.FetchResponse) int16 {
			if r.ErrorCode != 0 {
				return r.ErrorCode
			}
			return r.Topics[0].Partitions[0].ErrorCode
		})
		if err != nil {
			return err
		}
		for _, r := range recordsIn(resp.Topics[0].Partitions[0].RecordBatches) {
			c.offset = r.offset + 1
			if r.isMarker {
				continue
			}
			if err := leader.receiveRecord(r.body); err != nil {
				return err
			}
			if err := c.acknowledge(acknowledge(r.body)); err != nil {
				return err
			}
		}
	}
}

// receiveRecord is receive for a Kafka consumer, whose record does not depend on the connection that brought it.
func (r *route) receiveRecord(body string) error {
	if err := r.receive(body); err != nil {
		return r.recover(err)
	}
	return nil
}

type record struct {
	offset   int64
	body     string
	isMarker bool
}

// recordsIn reads uncompressed batches.
func recordsIn(data []byte) (list []record) {
	const lengthEnd = 12 // a batch's length does not count its first bytes
	const controlFlag = 0x20
	var b kmsg.RecordBatch
	var r kmsg.Record
	for b.ReadFrom(data) == nil {
		for rest := b.Records; r.ReadFrom(rest) == nil; {
			list = append(list, record{b.FirstOffset + int64(r.OffsetDelta), string(r.Value), b.Attributes&controlFlag != 0})
			_, lengthBytes := binary.Varint(rest)
			rest = rest[lengthBytes+int(r.Length):]
		}
		data = data[lengthEnd+b.Length:]
	}
	return list
}
