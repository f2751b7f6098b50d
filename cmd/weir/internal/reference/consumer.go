package reference

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/check"
)

const fetchWait = 2 * time.Second

// consumer reads a fixed range of partitions from offset 0, or those that its group assigns to it.
type consumer struct {
	first    int32   // its lowest partition
	position []int64 // by partition - first
	end      []int64 // likewise: the last high watermark seen; -1 = none
	// Limits of a response, in all and per partition.
	maxBytes, partitionMaxBytes int32
	toEnd                       bool // it stops at the high watermark
	deliver                     func(partition int32, f fetch, records []check.Record)
	group                       *group // nil without affinity

	decoder *batch.Decoder
	records []check.Record
}

// newConsumers assigns the partitions to n copies of a consumer, in ranges.
func newConsumers(n, partitions int, like consumer) (list []*consumer) {
	for i := range n {
		c := like
		c.first, c.decoder = int32(i*partitions/n), batch.NewDecoder(batchBytes)
		for range (i+1)*partitions/n - int(c.first) {
			c.position, c.end = append(c.position, 0), append(c.end, -1)
		}
		list = append(list, &c)
	}
	return list
}

func (c *consumer) ready(partition int32) bool {
	if c.group != nil {
		return c.group.members[c.group.owners[partition]].consumer == c
	}
	i := int(partition - c.first)
	return i >= 0 && i < len(c.position) && (!c.toEnd || c.end[i] < 0 || c.position[i] < c.end[i])
}

// finished reports whether a consumer with toEnd has read everything.
func (c *consumer) finished() bool {
	for i := range c.position {
		if c.ready(c.first + int32(i)) {
			return false
		}
	}
	return true
}

func (*consumer) batchLimit() int { return math.MaxInt }

func (c *consumer) request(sc *host.Scope, conn *conn, partitions []int32) error {
	wanted := make([]kmsg.FetchRequestTopicPartition, len(partitions))
	for i, p := range partitions {
		wanted[i] = kmsg.FetchRequestTopicPartition{
			Partition: p, CurrentLeaderEpoch: -1, FetchOffset: c.position[p-c.first], LogStartOffset: -1,
			PartitionMaxBytes: c.partitionMaxBytes,
		}
	}
	req := kmsg.FetchRequest{
		Version: 11, ReplicaID: -1, MaxWaitMillis: int32(fetchWait.Milliseconds()), MinBytes: 1, MaxBytes: c.maxBytes,
		SessionEpoch: -1, Topics: []kmsg.FetchRequestTopic{{Topic: topic, Partitions: wanted}},
	}
	var resp kmsg.FetchResponse
	called := conn.h.Now()
	if conn.call(sc, &req, &resp) != nil {
		return errRetry
	}
	var retry error
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			switch p := &t.Partitions[i]; {
			case c.group != nil && c.group.assigned[p.Partition] >= called: // its position may have moved on
			case len(p.RecordBatches) > 0 && c.overtaken(wanted, p.Partition):
			case p.ErrorCode == 0:
				if err := c.take(p, fetch{called: called, returned: conn.h.Now()}); err != nil {
					return fmt.Errorf("fetch from partition %d: %w", p.Partition, err)
				}
			case retriable(p.ErrorCode):
				retry = errRetry
			default:
				return fmt.Errorf("fetch from partition %d at offset %d failed with error code %d", p.Partition,
					c.position[p.Partition-c.first], p.ErrorCode)
			}
		}
	}
	return retry
}

// overtaken reports whether another leader has delivered records of a partition since they were requested.
func (c *consumer) overtaken(requested []kmsg.FetchRequestTopicPartition, partition int32) bool {
	return slices.ContainsFunc(requested, func(p kmsg.FetchRequestTopicPartition) bool {
		return p.Partition == partition && p.FetchOffset != c.position[partition-c.first]
	})
}

// take verifies and delivers one partition's part of a response.
func (c *consumer) take(p *kmsg.FetchResponseTopicPartition, f fetch) error {
	i := p.Partition - c.first
	f.offset, f.highWatermark, c.end[i] = c.position[i], p.HighWatermark, p.HighWatermark
	c.records = c.records[:0]
	for rest := p.RecordBatches; len(rest) > 0; {
		b, err := batch.Parse(rest)
		if err != nil {
			return err
		}
		var record batch.Record
		if b.CRC() != b.ComputeCRC() || b.Count() != 1 || c.decoder.Open(b) != nil || !c.decoder.Next(&record) {
			return fmt.Errorf("the batch at offset %d is corrupt", b.BaseOffset())
		}
		value, ok := decodeValue(record.Value)
		if !ok {
			return fmt.Errorf("no producer wrote the record at offset %d", b.BaseOffset())
		}
		c.records = append(c.records, check.Record{Offset: b.BaseOffset(), Value: value})
		c.position[i], rest = b.NextOffset(), rest[len(b):]
	}
	if len(c.records) > 0 {
		c.deliver(p.Partition, f, c.records)
	}
	return nil
}
