package records

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/kafkaops"
	"github.com/weirmq/weir/internal/schema"
)

// The special timestamps of ListOffsets, and the isolation levels.
const (
	latest   = -1
	earliest = -2

	readUncommitted = 0
	readCommitted   = 1
)

// Topic is a topic as one user's client sees it.
type Topic struct {
	kadm.TopicDetail
	client  *kgo.Client
	schemas *schema.Registry
}

// Open looks up a topic, and never creates it.
func Open(ctx context.Context, client *kgo.Client, schemas *schema.Registry, name string) (*Topic, error) {
	metadata, err := kadm.NewClient(client).Metadata(kadm.WithAuthorizedOps(ctx), name)
	if err != nil {
		return nil, err
	}
	detail, found := metadata.Topics[name]
	if !found {
		return nil, kerr.UnknownTopicOrPartition
	}
	return &Topic{detail, client, schemas}, detail.Err
}

// Bounds are the offsets of a partition's log.
type Bounds struct {
	Start, Stable, End int64
	Err                error
}

// Bounds asks the leaders of partitions for their offsets.
func (t *Topic) Bounds(ctx context.Context, partitions []int32) map[int32]Bounds {
	starts := t.listOffsets(ctx, partitions, earliest, readUncommitted)
	ends := t.listOffsets(ctx, partitions, latest, readUncommitted)
	// Ask for the stable offsets after the ends. Otherwise records that arrive in between would seem to be held back by a
	// transaction.
	stable := t.listOffsets(ctx, partitions, latest, readCommitted)
	bounds := make(map[int32]Bounds, len(partitions))
	for _, p := range partitions {
		b := Bounds{Start: starts[p].offset, End: ends[p].offset}
		b.Stable = min(max(b.Start, stable[p].offset), b.End)
		for _, err := range []error{starts[p].err, stable[p].err, ends[p].err} {
			if err != nil {
				b = Bounds{Err: err}
			}
		}
		bounds[p] = b
	}
	return bounds
}

type listedOffset struct {
	offset, timestamp int64
	err               error
}

// listOffsets has a result for each partition. Unlike kadm, it asks only for those.
func (t *Topic) listOffsets(
	ctx context.Context, partitions []int32, timestamp int64, isolation int8,
) map[int32]listedOffset {
	listed := make(map[int32]listedOffset, len(partitions))
	byLeader := map[int32][]kmsg.ListOffsetsRequestTopicPartition{}
	for _, p := range partitions {
		listed[p] = listedOffset{err: kerr.LeaderNotAvailable}
		want := kmsg.NewListOffsetsRequestTopicPartition()
		want.Partition, want.Timestamp = p, timestamp
		if leader := t.Partitions[p].Leader; leader >= 0 {
			byLeader[leader] = append(byLeader[leader], want)
		}
	}
	for leader, wanted := range byLeader {
		req := kmsg.NewPtrListOffsetsRequest()
		req.IsolationLevel, req.Topics = isolation, []kmsg.ListOffsetsRequestTopic{{Topic: t.Topic, Partitions: wanted}}
		resp, err := req.RequestWith(ctx, t.client.Broker(int(leader)))
		if err != nil {
			for _, p := range wanted {
				listed[p.Partition] = listedOffset{err: err}
			}
			continue
		}
		for _, topic := range resp.Topics {
			for _, p := range topic.Partitions {
				listed[p.Partition] = listedOffset{p.Offset, p.Timestamp, kerr.ErrorForCode(p.ErrorCode)}
			}
		}
	}
	return listed
}

// May reports whether the broker lists op among the user's operations on the topic.
func (t *Topic) May(op kadm.ACLOperation) bool { return slices.Contains(t.AuthorizedOperations, op) }

// Produce appends one record, and returns where. Without a partition, it hashes the key as Java's producer does. It
// does not retry, so it never writes twice.
func (t *Topic) Produce(ctx context.Context, partition *int32, r batch.Record) (int32, int64, error) {
	p := rand.Int32N(int32(len(t.Partitions)))
	if partition != nil {
		p = *partition
	} else if r.Key != nil {
		p = int32(kgo.StickyKeyPartitioner(nil).ForTopic(t.Topic).Partition(&kgo.Record{Key: r.Key}, len(t.Partitions)))
	}
	if _, err := kafkaops.SelectPartitions(t.TopicDetail, []int32{p}); err != nil {
		return 0, 0, err
	}
	if t.Partitions[p].Leader < 0 {
		return 0, 0, kerr.LeaderNotAvailable
	}
	r.Timestamp = time.Now().UnixMilli()
	b, err := batch.Build(batch.Plain(), r)
	if err != nil {
		return 0, 0, err
	}
	req := kmsg.NewPtrProduceRequest()
	req.Acks, req.TimeoutMillis = -1, 10_000
	req.Topics = []kmsg.ProduceRequestTopic{
		{Topic: t.Topic, TopicID: t.ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: p, Records: b}}},
	}
	resp, err := req.RequestWith(ctx, t.client.Broker(int(t.Partitions[p].Leader)))
	if err == nil && (len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1) {
		err = errors.New("the response lacks the partition")
	}
	if err != nil {
		return 0, 0, fmt.Errorf("%w: %w", ErrUnknownOutcome, err)
	}
	result := resp.Topics[0].Partitions[0]
	err = kafkaops.ResponseError(result.ErrorCode, result.ErrorMessage)
	if errors.Is(err, kerr.RequestTimedOut) {
		err = fmt.Errorf("%w: %w", ErrUnknownOutcome, err)
	}
	return p, result.BaseOffset, err
}
