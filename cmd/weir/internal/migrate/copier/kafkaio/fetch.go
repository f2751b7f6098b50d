package kafkaio

import (
	"cmp"
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/cmd/weir/internal/migrate/copier/rules"
)

// At is an offset in a partition.
type At struct {
	Route
	Offset int64
}

// FetchLimits shape the response of each leader. Its first batch may exceed them.
type FetchLimits struct {
	Bytes, PartitionBytes int32
	// The leader waits for MinBytes, but no longer than Wait.
	MinBytes int32
	Wait     time.Duration
}

// lastVersionWithNames is the last version of Fetch and of Produce that identifies topics by name.
const lastVersionWithNames = 12

type fetchByName struct{ *kmsg.FetchRequest }

func (fetchByName) MaxVersion() int16 { return lastVersionWithNames }

// Fetch reads with read_committed isolation. A leader fills its response in the order of the partitions.
func (r *Reader) Fetch(ctx context.Context, from []At, limits FetchLimits) Results[rules.Fetched] {
	return askLeaders(r, "fetch", from, func(leader *kgo.Broker, share []At, out Results[rules.Fetched]) error {
		names := map[[16]byte]string{}
		offsets := make(map[Partition]int64, len(share))
		for _, at := range share {
			names[at.TopicID] = at.Topic
			offsets[at.Partition] = at.Offset
		}
		raw, err := leader.Request(ctx, fetchRequest(share, limits))
		if err != nil {
			return err
		}
		resp := raw.(*kmsg.FetchResponse)
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				partition := Partition{cmp.Or(t.Topic, names[t.TopicID]), p.Partition}
				fetched := rules.Fetched{From: offsets[partition], Stable: p.LastStableOffset, Data: p.RecordBatches}
				for _, abort := range p.AbortedTransactions {
					fetched.Aborts = append(fetched.Aborts, rules.Abort{Producer: abort.ProducerID, First: abort.FirstOffset})
				}
				out[partition] = Result[rules.Fetched]{fetched, kerr.ErrorForCode(p.ErrorCode)}
			}
		}
		if len(resp.Topics) == 0 && resp.ErrorCode == 0 && resp.ThrottleMillis > 0 { // how Kafka enforces a quota
			for partition, offset := range offsets {
				out[partition] = Result[rules.Fetched]{Value: rules.Fetched{From: offset, Stable: -1}}
			}
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	})
}

func fetchRequest(from []At, limits FetchLimits) kmsg.Request {
	req := kmsg.NewPtrFetchRequest()
	req.IsolationLevel = readCommitted
	req.SessionEpoch = -1 // no session, which could evict that of a consumer
	req.MaxBytes = limits.Bytes
	req.MinBytes = limits.MinBytes
	req.MaxWaitMillis = int32(limits.Wait.Milliseconds())
	var versioned kmsg.Request = req
	for _, group := range byTopic(from) {
		topic := kmsg.FetchRequestTopic{Topic: group[0].Topic, TopicID: group[0].TopicID}
		if topic.TopicID == [16]byte{} {
			versioned = fetchByName{req}
		}
		for _, at := range group {
			p := kmsg.NewFetchRequestTopicPartition()
			p.Partition = at.Index
			p.CurrentLeaderEpoch = at.Epoch
			p.FetchOffset = at.Offset
			p.PartitionMaxBytes = limits.PartitionBytes
			topic.Partitions = append(topic.Partitions, p)
		}
		req.Topics = append(req.Topics, topic)
	}
	return versioned
}

// Read returns about size bytes of one partition, and at least a batch, of those that begin below until.
func (r *Reader) Read(ctx context.Context, from At, until int64, size int32) (rules.Chunk, error) {
	limits := FetchLimits{Bytes: size, PartitionBytes: size, MinBytes: 1, Wait: time.Second}
	result := r.Fetch(ctx, []At{from}, limits)[from.Partition]
	if result.Err != nil {
		return rules.Chunk{}, result.Err
	}
	chunk, err := rules.CommittedBelow(result.Value, until)
	return chunk, r.failed("read records", err)
}
