package kafkaops

import (
	"cmp"
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// The types of group.
const (
	TypeClassic  = "classic"
	TypeConsumer = "consumer"
	TypeShare    = "share"
	TypeStreams  = "streams"
)

// ErrNoGroup is the error for a group that does not exist.
var ErrNoGroup = errors.New("no such group")

// Group describes a group of any type.
type Group struct {
	Name, Type, State string
	Protocol          string // or the assignor
	Members           []Member
	Offsets           []Lag // sorted
}

// Member is a member of a group, with the partitions that it reads.
type Member struct {
	ID, Client, Host string
	Assignment       kadm.TopicsSet
}

// Lag is a group's progress in one partition. A number that is unknown is -1.
type Lag struct {
	Topic         string `json:"topic"`
	Partition     int32  `json:"partition"`
	Committed     int64  `json:"committed"`
	HighWatermark int64  `json:"highWatermark"`
	Lag           int64  `json:"lag"`
	Member        string `json:"member"`
}

// DescribeGroup returns a group's members, offsets and lag.
func DescribeGroup(ctx context.Context, client *kgo.Client, name string) (*Group, error) {
	adm := kadm.NewClient(client)
	// An error here may come from a broker that predates consumer groups. Lag reports any other.
	described, _ := adm.DescribeConsumerGroups(ctx, name)
	if g, ok := described[name]; ok && g.Err == nil {
		return describeConsumerGroup(ctx, client, TypeConsumer, g)
	}
	if g, ok := findShareGroup(ctx, adm, name); ok {
		return describeShareGroup(ctx, adm, g)
	}
	if g, ok := findStreamsGroup(ctx, client, name); ok {
		return describeStreamsGroup(ctx, client, g)
	}
	lags, err := adm.Lag(ctx, name)
	if err != nil {
		return nil, err
	}
	g := lags[name]
	if errors.Is(g.Error(), kerr.GroupIDNotFound) {
		g.State = "Dead" // as older versions of the request say
	} else if err := g.Error(); err != nil {
		return nil, err
	}
	d := &Group{Name: g.Group, Type: TypeClassic, State: g.State, Protocol: g.Protocol}
	d.Offsets = lagRows(ctx, client, g.Lag)
	if len(g.Members) == 0 {
		d.addRocketMQ(rocketMQGroup(ctx, client, name))
	}
	if d.State == "Dead" {
		return nil, cmp.Or(g.Error(), ErrNoGroup)
	}
	for _, m := range g.Members {
		member := Member{ID: m.MemberID, Client: m.ClientID, Host: m.ClientHost}
		if assigned, ok := m.Assigned.AsConsumer(); ok {
			for _, t := range assigned.Topics {
				member.Assignment.Add(t.Topic, t.Partitions...)
			}
		}
		d.Members = append(d.Members, member)
	}
	return d, nil
}

// describeConsumerGroup describes a KIP-848 group, which kadm's Lag does not.
func describeConsumerGroup(
	ctx context.Context, client *kgo.Client, groupType string, g kadm.DescribedConsumerGroup,
) (*Group, error) {
	adm := kadm.NewClient(client)
	commits, err := adm.FetchOffsets(ctx, g.Group)
	if err != nil {
		return nil, err
	}
	partitions, owners := g.AssignedPartitions(), map[string]map[int32]*kadm.DescribedGroupMember{}
	partitions.Merge(commits.Partitions())
	d, lag := &Group{Name: g.Group, Type: groupType, State: g.State, Protocol: g.AssignorName}, kadm.GroupLag{}
	for topic := range partitions {
		owners[topic], lag[topic] = map[int32]*kadm.DescribedGroupMember{}, map[int32]kadm.GroupMemberLag{}
	}
	for _, m := range g.Members {
		member := kadm.DescribedGroupMember{MemberID: m.MemberID}
		d.Members = append(d.Members, Member{m.MemberID, m.ClientID, m.ClientHost, m.Assignment})
		m.Assignment.Each(func(topic string, p int32) { owners[topic][p] = &member })
	}
	if len(partitions) == 0 {
		return d, nil
	}
	starts, startErr := adm.ListStartOffsets(ctx, partitions.Topics()...)
	ends, endErr := adm.ListEndOffsets(ctx, partitions.Topics()...)
	if err := cmp.Or(startErr, endErr); err != nil {
		return nil, err
	}
	partitions.Each(func(topic string, p int32) {
		l := kadm.GroupMemberLag{Member: owners[topic][p], Topic: topic, Partition: p, Commit: kadm.Offset{At: -1}, Lag: -1}
		next := starts[topic][p].Offset
		if c, ok := commits.Lookup(topic, p); ok && c.At >= 0 {
			l.Commit, next = c.Offset, c.At
		}
		var listed bool
		if l.End, listed = ends.Lookup(topic, p); listed && l.End.Err == nil {
			l.Lag = max(0, l.End.Offset-next)
		}
		lag[topic][p] = l
	})
	d.Offsets = lagRows(ctx, client, lag)
	return d, nil
}

func lagRows(ctx context.Context, client *kgo.Client, lags kadm.GroupLag) (rows []Lag) {
	subtractGaps(ctx, client, lags)
	for _, l := range lags.Sorted() {
		row := Lag{l.Topic, l.Partition, l.Commit.At, l.End.Offset, l.Lag, ""}
		if l.Member != nil {
			row.Member = l.Member.MemberID
		}
		rows = append(rows, row)
	}
	return rows
}
