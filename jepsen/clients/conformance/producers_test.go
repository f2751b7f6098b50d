//go:build integration && kafka

package conformance

import (
	"encoding/binary"
	"hash/crc32"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Positions in a record batch.
const (
	crcAt, attributesAt, producerAt, batchHeader = 17, 21, 43, 61

	transactionalBit, controlBit = 0x10, 0x20

	markerValue = 6 // the bytes of a version and a coordinator epoch
)

// firstAlias is far above the ids that a broker issues or a scenario chooses.
const firstAlias = 1 << 50

// producerAliases has one broker's id of each transactional producer, by alias.
type producerAliases map[int64]int64

// alias returns a transactional producer's alias, and 1 for any other producer.
func (p producerAliases) alias(id int64) int64 {
	for alias, own := range p {
		if own == id {
			return alias
		}
	}
	if id < 0 {
		return id
	}
	return 1
}

// resolveBatches replaces the aliases in the batches of a Produce request.
func (p producerAliases) resolveBatches(req kmsg.Request) {
	produce, ok := req.(*kmsg.ProduceRequest)
	if !ok || len(produce.Topics[0].Partitions[0].Records) < batchHeader {
		return
	}
	raw := produce.Topics[0].Partitions[0].Records
	if id, ok := p[int64(binary.BigEndian.Uint64(raw[producerAt:]))]; ok {
		binary.BigEndian.PutUint64(raw[producerAt:], uint64(id))
		setCRC(raw)
	}
}

func setCRC(raw []byte) {
	binary.BigEndian.PutUint32(raw[crcAt:], crc32.Checksum(raw[attributesAt:], crc32.MakeTable(crc32.Castagnoli)))
}

// learn gives a new transactional producer an alias made from step, and normalizes fetched batches.
func (p producerAliases) learn(req kmsg.Request, resp kmsg.Response, step int) {
	switch resp := resp.(type) {
	case *kmsg.InitProducerIDResponse:
		if req.(*kmsg.InitProducerIDRequest).TransactionalID != nil && p.alias(resp.ProducerID) == 1 {
			p[firstAlias+int64(step)] = resp.ProducerID
		}
	case *kmsg.FetchResponse:
		for _, topic := range resp.Topics {
			for i, partition := range topic.Partitions {
				topic.Partitions[i].RecordBatches = p.normalizeBatches(partition.RecordBatches)
			}
		}
	}
}

// normalizeBatches replaces the producer ids of transactional batches. Of a marker, it drops the time and whatever
// follows the fields that Kafka defines.
func (p producerAliases) normalizeBatches(raw []byte) []byte {
	out := raw[:0:0]
	for len(raw) > 0 {
		var b batch
		if b.ReadFrom(raw) != nil || b.Attributes&transactionalBit == 0 {
			size := min(len(raw), max(batchHeader, 12+int(b.Length)))
			out, raw = append(out, raw[:size]...), raw[size:]
			continue
		}
		raw, b.ProducerID = raw[12+b.Length:], p.alias(b.ProducerID)
		if marker := (kmsg.Record{}); b.Attributes&controlBit != 0 && marker.ReadFrom(b.Records) == nil {
			marker.Length, marker.Value = 0, marker.Value[:markerValue]
			b.FirstTimestamp, b.MaxTimestamp, b.Records = 0, 0, marker.AppendTo(nil)
		}
		out = append(out, b.encode()...)
	}
	return out
}
