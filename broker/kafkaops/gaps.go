package kafkaops

import (
	"context"
	"encoding/binary"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker"
)

// gapList is the value of a broker.GapsTag.
type gapList []byte

// fetchGaps returns the offsets that a restore or an accepted loss has skipped in the listed partitions. If a broker
// does not tell them, the lag stays an upper bound.
func fetchGaps(ctx context.Context, client *kgo.Client, ends kadm.ListedOffsets) map[partition]gapList {
	req := kmsg.NewPtrListOffsetsRequest()
	for topic, partitions := range ends {
		t := kmsg.ListOffsetsRequestTopic{Topic: topic}
		for _, end := range partitions {
			if end.Err != nil || end.Offset <= 0 {
				continue
			}
			p := kmsg.NewListOffsetsRequestTopicPartition()
			p.Partition, p.Timestamp = end.Partition, -1
			p.UnknownTags.Set(broker.GapsTag, nil)
			t.Partitions = append(t.Partitions, p)
		}
		if len(t.Partitions) > 0 {
			req.Topics = append(req.Topics, t)
		}
	}
	if len(req.Topics) == 0 {
		return nil
	}
	resp, _ := req.RequestWith(ctx, client) // an error may concern only some brokers
	if resp == nil {
		return nil
	}
	gaps := map[partition]gapList{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			p.UnknownTags.Each(func(tag uint32, value []byte) {
				if tag == broker.GapsTag {
					gaps[partition{t.Topic, p.Partition}] = value
				}
			})
		}
	}
	return gaps
}

// count returns how many offsets of [from, to) lie in the gaps.
func (gaps gapList) count(from, to int64) (n int64) {
	const gapBytes = 16
	for gap := range slices.Chunk(gaps[:len(gaps)-len(gaps)%gapBytes], gapBytes) {
		start, end := int64(binary.BigEndian.Uint64(gap)), int64(binary.BigEndian.Uint64(gap[8:]))
		n += max(0, min(end, to)-max(start, from))
	}
	return n
}
