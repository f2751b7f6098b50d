package kafkaio

import (
	"cmp"
	"context"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/importwire"
	"github.com/weirmq/weir/cmd/weir/internal/migrate/copier/rules"
)

// Kafka's special timestamps and isolation levels.
const (
	latest, earliest               = -1, -2
	readUncommitted, readCommitted = 0, 1
)

type listedOffset = kmsg.ListOffsetsResponseTopicPartition

func listOffsets(
	ctx context.Context, leader *kgo.Broker, routes []Route, timestamp int64, isolation int8,
) (Results[listedOffset], error) {
	req := kmsg.NewPtrListOffsetsRequest()
	req.IsolationLevel = isolation
	for _, group := range byTopic(routes) {
		topic := kmsg.ListOffsetsRequestTopic{Topic: group[0].Topic}
		for _, route := range group {
			topic.Partitions = append(topic.Partitions, kmsg.ListOffsetsRequestTopicPartition{
				Partition: route.Index, CurrentLeaderEpoch: route.Epoch, Timestamp: timestamp,
			})
		}
		req.Topics = append(req.Topics, topic)
	}
	resp, err := req.RequestWith(ctx, leader)
	if err != nil {
		return nil, err
	}
	results := make(Results[listedOffset], len(routes))
	for _, route := range routes {
		results[route.Partition] = Result[listedOffset]{Err: errOmitted}
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			err := kerr.ErrorForCode(p.ErrorCode)
			if err == nil && p.Offset < 0 && timestamp < 0 {
				err = kerr.OffsetNotAvailable
			}
			results[Partition{t.Topic, p.Partition}] = Result[listedOffset]{p, err}
		}
	}
	return results, nil
}

// Bounds returns the bounds of partitions. It reads the lowest first, so that they are in order on a growing log.
func (r *Reader) Bounds(ctx context.Context, routes []Route) Results[rules.Bounds] {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	return askLeaders(r, "list offsets", routes, func(leader *kgo.Broker, share []Route, out Results[rules.Bounds]) error {
		starts, err := listOffsets(ctx, leader, share, earliest, readUncommitted)
		if err != nil {
			return err
		}
		stables, err := listOffsets(ctx, leader, share, latest, readCommitted)
		if err != nil {
			return err
		}
		ends, err := listOffsets(ctx, leader, share, latest, readUncommitted)
		for p, end := range ends {
			bounds := rules.Bounds{Start: starts[p].Value.Offset, Stable: stables[p].Value.Offset, End: end.Value.Offset}
			out[p] = Result[rules.Bounds]{bounds, cmp.Or(starts[p].Err, stables[p].Err, end.Err)}
		}
		return err
	})
}

// FirstSince returns the first offset of each partition whose timestamp is at least millis, or math.MaxInt64.
func (r *Reader) FirstSince(ctx context.Context, routes []Route, millis int64) Results[int64] {
	return askLeaders(r, "search by time", routes, func(leader *kgo.Broker, share []Route, out Results[int64]) error {
		listed, err := listOffsets(ctx, leader, share, millis, readUncommitted)
		for p, result := range listed {
			if result.Value.Offset < 0 {
				result.Value.Offset = math.MaxInt64
			}
			out[p] = Result[int64]{result.Value.Offset, result.Err}
		}
		return err
	})
}

// Positions asks weir where the copies of partitions end.
func (r *Reader) Positions(ctx context.Context, routes []Route) Results[importwire.Position] {
	ask := func(leader *kgo.Broker, share []Route, out Results[importwire.Position]) error {
		listed, err := listOffsets(ctx, leader, share, importwire.PositionTimestamp, readUncommitted)
		for p, result := range listed {
			out[p] = Result[importwire.Position]{importwire.PositionOf(result.Value), result.Err}
		}
		return err
	}
	return askLeaders(r, "find the copy's end", routes, ask)
}

// EpochQuery asks where a leader epoch ends.
type EpochQuery struct {
	Route
	Of int32
}

// EpochEnds answers the queries.
func (r *Reader) EpochEnds(ctx context.Context, queries []EpochQuery) Results[rules.EpochEnd] {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	ask := func(leader *kgo.Broker, share []EpochQuery, out Results[rules.EpochEnd]) error {
		req := kmsg.NewPtrOffsetForLeaderEpochRequest()
		req.ReplicaID = -1
		for _, group := range byTopic(share) {
			topic := kmsg.OffsetForLeaderEpochRequestTopic{Topic: group[0].Topic}
			for _, q := range group {
				topic.Partitions = append(topic.Partitions, kmsg.OffsetForLeaderEpochRequestTopicPartition{
					Partition: q.Index, CurrentLeaderEpoch: q.Epoch, LeaderEpoch: q.Of,
				})
			}
			req.Topics = append(req.Topics, topic)
		}
		resp, err := req.RequestWith(ctx, leader)
		if err != nil {
			return err
		}
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				end := rules.EpochEnd{Epoch: p.LeaderEpoch, End: p.EndOffset}
				out[Partition{t.Topic, p.Partition}] = Result[rules.EpochEnd]{end, kerr.ErrorForCode(p.ErrorCode)}
			}
		}
		return nil
	}
	return askLeaders(r, "check for truncation", queries, ask)
}
