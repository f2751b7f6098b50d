package reference

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/host"
)

// producer is an idempotent producer with acks=all and an unbounded buffer. It retries a batch until it is
// acknowledged.
type producer struct {
	history *history
	index   int
	id      int64
	epoch   int16
	acked   []int // by partition; also the next sequence
	builder batch.Builder
}

func (p *producer) ready(partition int32) bool {
	return p.acked[partition] < len(p.history.partitions[partition].sends[p.index])
}

// batchLimit keeps a request well within its timeout on a saturated link.
func (*producer) batchLimit() int { return 4 }

func (p *producer) request(sc *host.Scope, c *conn, partitions []int32) error {
	batches := make([]kmsg.ProduceRequestTopicPartition, len(partitions))
	for i, partition := range partitions {
		sequence := p.acked[partition]
		value := encodeValue(p.history.value(partition, p.index, sequence))
		p.builder.Start(batch.Options{ProducerID: p.id, ProducerEpoch: p.epoch, BaseSequence: int32(sequence)})
		p.builder.Add(batch.Record{Value: value[:], Timestamp: c.h.Wall().UnixMilli()})
		records, err := p.builder.Append(make([]byte, 0, batchBytes))
		if err != nil {
			return err
		}
		if len(records) != batchBytes {
			return fmt.Errorf("built a batch of %d bytes, but the byte scale assumes %d", len(records), batchBytes)
		}
		batches[i] = kmsg.ProduceRequestTopicPartition{Partition: partition, Records: records}
		p.history.sent(partition, p.index, sequence, c.h.Now())
	}
	req := kmsg.ProduceRequest{
		Version: 8, Acks: -1, TimeoutMillis: int32(requestTimeout.Milliseconds() / 2),
		Topics: []kmsg.ProduceRequestTopic{{Topic: topic, Partitions: batches}},
	}
	var resp kmsg.ProduceResponse
	if c.call(sc, &req, &resp) != nil {
		return errRetry
	}
	var retry error
	for _, t := range resp.Topics {
		for _, r := range t.Partitions {
			switch {
			case r.ErrorCode == 0:
				p.history.acknowledged(r.Partition, p.index, p.acked[r.Partition], r.BaseOffset, c.h.Now())
				p.acked[r.Partition]++
			case retriable(r.ErrorCode):
				retry = errRetry
			default:
				return fmt.Errorf("produce to partition %d failed with error code %d", r.Partition, r.ErrorCode)
			}
		}
	}
	return retry
}
