//go:build integration && kafka

package conformance

import (
	"encoding/binary"
	"hash/crc32"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Positions in a record batch.
const (
	crcAt, attributesAt, timestampsAt, producerAt, batchHeader = 17, 21, 27, 43, 61

	transactionalBit, controlBit = 0x10, 0x20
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
			for _, partition := range topic.Partitions {
				p.normalizeBatches(partition.RecordBatches)
			}
		}
	}
}

// normalizeBatches replaces the producer ids of transactional batches, and the times of markers.
func (p producerAliases) normalizeBatches(raw []byte) {
	for len(raw) >= batchHeader {
		size := min(len(raw), 12+int(binary.BigEndian.Uint32(raw[8:])))
		if raw[attributesAt+1]&controlBit != 0 {
			clear(raw[timestampsAt:producerAt])
		}
		if raw[attributesAt+1]&transactionalBit != 0 {
			binary.BigEndian.PutUint64(raw[producerAt:], uint64(p.alias(int64(binary.BigEndian.Uint64(raw[producerAt:])))))
			setCRC(raw[:size])
		}
		raw = raw[size:]
	}
}
