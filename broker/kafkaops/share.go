package kafkaops

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// isShareGroup hides errors, which may come from a broker that predates share groups. The caller's next request for
// the group reports any other.
func isShareGroup(ctx context.Context, adm *kadm.Client, name string) bool {
	described, _ := adm.DescribeShareGroups(ctx, name)
	g, ok := described[name]
	return ok && g.Err == nil
}

func findShareGroups(ctx context.Context, client *kgo.Client, names []string) (map[string]Described, error) {
	adm := kadm.NewClient(client)
	described, err := adm.DescribeShareGroups(ctx, names...)
	found := map[string]Described{}
	for name, g := range described {
		if g.Err == nil {
			group, failure := describeShareGroup(ctx, adm, g)
			found[name] = Described{group, failure}
		}
	}
	return found, err
}

func fetchShareOffsets(ctx context.Context, adm *kadm.Client, name string) (kadm.ShareOffsets, error) {
	described, err := adm.DescribeShareGroupOffsets(ctx, name)
	g := described[name]
	return g.Offsets, cmp.Or(err, g.Err, g.Offsets.Error())
}

// describeShareGroup describes a share group like a consumer group. Its start offsets stand for committed offsets, and
// a partition can have several members.
func describeShareGroup(ctx context.Context, adm *kadm.Client, g kadm.DescribedShareGroup) (*Group, error) {
	rows, err := shareLag(ctx, adm, g)
	if err != nil {
		return nil, err
	}
	d := &Group{Name: g.GroupID, Type: TypeShare, State: g.GroupState, Protocol: TypeShare, Offsets: rows}
	for _, m := range g.Members {
		d.Members = append(d.Members, Member{m.MemberID, m.ClientID, m.ClientHost, m.Assignment})
	}
	return d, nil
}

func shareLag(ctx context.Context, adm *kadm.Client, g kadm.DescribedShareGroup) ([]Lag, error) {
	offsets, err := fetchShareOffsets(ctx, adm, g.GroupID)
	if err != nil {
		return nil, err
	}
	rows, partitions := []Lag{}, g.AssignedPartitions()
	offsets.Each(func(o kadm.ShareOffset) { partitions.Add(o.Topic, o.Partition) })
	if len(partitions) == 0 {
		return rows, nil // ListEndOffsets would list every topic
	}
	ends, err := adm.ListEndOffsets(ctx, partitions.Topics()...)
	if err != nil {
		return nil, err
	}
	for _, t := range partitions.Sorted() {
		for _, p := range t.Partitions {
			row := Lag{t.Topic, p, -1, -1, -1, shareMembers(g, t.Topic, p)}
			if o, ok := offsets.Lookup(t.Topic, p); ok {
				row.Committed, row.Lag = o.StartOffset, o.Lag
			}
			if end, ok := ends.Lookup(t.Topic, p); ok && end.Err == nil {
				row.HighWatermark = end.Offset
			}
			rows = append(rows, row)
		}
	}
	return rows, nil
}

// shareMembers lists the members that a partition is assigned to, separated by commas.
func shareMembers(g kadm.DescribedShareGroup, topic string, partition int32) string {
	var ids []string
	for _, m := range g.Members {
		if m.Assignment.Lookup(topic, partition) {
			ids = append(ids, m.MemberID)
		}
	}
	return strings.Join(ids, ",")
}

// shareStartOffsets returns a share group's start offsets in the form of committed offsets.
func shareStartOffsets(ctx context.Context, adm *kadm.Client, name string) (kadm.OffsetResponses, error) {
	offsets, err := fetchShareOffsets(ctx, adm, name)
	starts := kadm.OffsetResponses{}
	offsets.Each(func(o kadm.ShareOffset) {
		starts.Add(kadm.OffsetResponse{Topic: o.Topic, Partition: o.Partition, At: o.StartOffset})
	})
	return starts, err
}

func resetShareGroup(ctx context.Context, adm *kadm.Client, name string, offsets kadm.Offsets) error {
	results, err := adm.AlterShareGroupOffsets(ctx, name, offsets)
	if errors.Is(err, kerr.NonEmptyGroup) {
		return ErrGroupHasMembers
	}
	return cmp.Or(err, results.Error())
}
