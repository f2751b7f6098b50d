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

// subtractGaps takes the offsets that a restore or an accepted loss has skipped out of a group's lag. If a broker does
// not tell them, the lag stays an upper bound.
func subtractGaps(ctx context.Context, client *kgo.Client, lags kadm.GroupLag) {
	req := kmsg.NewPtrListOffsetsRequest()
	for _, l := range lags.Sorted() {
		if l.Lag <= 0 {
			continue
		}
		if n := len(req.Topics); n == 0 || req.Topics[n-1].Topic != l.Topic {
			req.Topics = append(req.Topics, kmsg.ListOffsetsRequestTopic{Topic: l.Topic})
		}
		p := kmsg.NewListOffsetsRequestTopicPartition()
		p.Partition, p.Timestamp = l.Partition, -1
		p.UnknownTags.Set(broker.GapsTag, nil)
		t := &req.Topics[len(req.Topics)-1]
		t.Partitions = append(t.Partitions, p)
	}
	if len(req.Topics) == 0 {
		return
	}
	resp, _ := req.RequestWith(ctx, client) // an error may concern only some brokers
	if resp == nil {
		return
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			p.UnknownTags.Each(func(tag uint32, gaps []byte) {
				if l, asked := lags.Lookup(t.Topic, p.Partition); asked && tag == broker.GapsTag {
					l.Lag -= offsetsInGaps(gaps, l.End.Offset-l.Lag, l.End.Offset)
					lags[t.Topic][p.Partition] = l
				}
			})
		}
	}
}

// offsetsInGaps counts the offsets of [from, to) that lie in the gaps of a broker.GapsTag.
func offsetsInGaps(gaps []byte, from, to int64) (n int64) {
	const gapBytes = 16
	for gap := range slices.Chunk(gaps[:len(gaps)-len(gaps)%gapBytes], gapBytes) {
		start, end := int64(binary.BigEndian.Uint64(gap)), int64(binary.BigEndian.Uint64(gap[8:]))
		n += max(0, min(end, to)-max(start, from))
	}
	return n
}
