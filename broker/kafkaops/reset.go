package kafkaops

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/manage"
)

// Errors of a reset.
var (
	ErrGroupHasMembers = errors.New("the group has members; stop its consumers first")
	ErrNoOffsets       = errors.New("the group has no offsets; name a topic")
)

// Reset selects new offsets for a group.
type Reset struct {
	Group      string
	To         Position
	Topics     []string // none means all that have offsets
	Partitions []int32  // none means all

	progress []manage.Progress // see IncludeRocketMQ
}

// OffsetChange is what a reset does to one partition.
type OffsetChange struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Previous  int64  `json:"previous"` // -1: none
	Offset    int64  `json:"offset"`
}

func currentOffsets(ctx context.Context, adm *kadm.Client, group string) (kadm.OffsetResponses, error) {
	if isShareGroup(ctx, adm, group) {
		return shareStartOffsets(ctx, adm, group)
	}
	return adm.FetchOffsets(ctx, group)
}

// Plan returns the changes without making them.
func (r *Reset) Plan(ctx context.Context, adm *kadm.Client) ([]OffsetChange, error) {
	committed, err := currentOffsets(ctx, adm, r.Group)
	if err != nil {
		return nil, err
	}
	for _, p := range r.progress {
		committed.Add(kadm.OffsetResponse{Topic: p.Topic, Partition: p.Partition, At: p.Start})
	}
	names := r.Topics
	if len(names) == 0 {
		names = committed.Partitions().Topics()
	}
	if len(names) == 0 {
		return nil, ErrNoOffsets
	}
	topics, err := adm.ListTopics(ctx, names...)
	if err != nil {
		return nil, err
	}
	var changes []OffsetChange
	for _, t := range topics.Sorted() {
		partitions, err := SelectPartitions(t, r.Partitions)
		if err != nil {
			return nil, err
		}
		ranges, err := r.To.Resolve(ctx, adm, t.Topic, partitions, false)
		if err != nil {
			return nil, err
		}
		for _, partition := range slices.Sorted(slices.Values(partitions)) {
			change := OffsetChange{t.Topic, partition, -1, ranges[partition].At}
			if previous, ok := committed.Lookup(t.Topic, partition); ok {
				change.Previous = previous.At
			}
			changes = append(changes, change)
		}
	}
	return changes, nil
}

// CommitReset makes the changes of a plan, unless the group has members.
func CommitReset(ctx context.Context, adm *kadm.Client, group string, changes []OffsetChange) error {
	var offsets kadm.Offsets
	for _, c := range changes {
		offsets.Add(kadm.Offset{
			Topic: c.Topic, Partition: c.Partition, At: c.Offset, LeaderEpoch: -1, Metadata: broker.ResetMetadata,
		})
	}
	if isShareGroup(ctx, adm, group) {
		return resetShareGroup(ctx, adm, group, offsets)
	}
	results, err := adm.CommitOffsets(ctx, group, offsets)
	if err = cmp.Or(err, results.Error()); errors.Is(err, kerr.UnknownMemberID) {
		return ErrGroupHasMembers
	}
	if errors.Is(err, kerr.UnsupportedVersion) {
		return errors.New("resetting a RocketMQ consumer group needs feature level 7; run weir cluster upgrade")
	}
	return err
}
