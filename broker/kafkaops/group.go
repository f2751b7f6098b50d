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
	// An error here may come from a broker that predates consumer groups. describeClassicGroup reports any other.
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
	return describeClassicGroup(ctx, client, name)
}

func describeClassicGroup(ctx context.Context, client *kgo.Client, name string) (*Group, error) {
	described, err := kadm.NewClient(client).DescribeGroups(ctx, name)
	if err != nil {
		return nil, err
	}
	g := described[name]
	if errors.Is(g.Err, kerr.GroupIDNotFound) {
		g.State = "Dead" // as older versions of the request say
	} else if g.Err != nil {
		return nil, g.Err
	}
	d := &Group{Name: name, Type: TypeClassic, State: g.State, Protocol: g.Protocol}
	for _, m := range g.Members {
		member := Member{ID: m.MemberID, Client: m.ClientID, Host: m.ClientHost}
		if assigned, ok := m.Assigned.AsConsumer(); ok {
			for _, t := range assigned.Topics {
				member.Assignment.Add(t.Topic, t.Partitions...)
			}
		}
		d.Members = append(d.Members, member)
	}
	if g.Err == nil {
		if err := d.measureLag(ctx, client); err != nil {
			return nil, err
		}
	}
	if len(g.Members) == 0 {
		d.addRocketMQ(rocketMQGroup(ctx, client, name))
	}
	if d.State == "Dead" {
		return nil, cmp.Or(g.Err, ErrNoGroup)
	}
	return d, nil
}

// describeConsumerGroup describes a KIP-848 group.
func describeConsumerGroup(
	ctx context.Context, client *kgo.Client, groupType string, g kadm.DescribedConsumerGroup,
) (*Group, error) {
	d := &Group{Name: g.Group, Type: groupType, State: g.State, Protocol: g.AssignorName}
	for _, m := range g.Members {
		d.Members = append(d.Members, Member{m.MemberID, m.ClientID, m.ClientHost, m.Assignment})
	}
	if err := d.measureLag(ctx, client); err != nil {
		return nil, err
	}
	return d, nil
}
