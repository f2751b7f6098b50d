package kafkaops

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"
)

// The types of group.
const (
	TypeClassic  = "classic"
	TypeConsumer = "consumer"
	TypeShare    = "share"
	TypeStreams  = "streams"
)

// stateDead is the state of a classic group that does not exist.
const stateDead = "Dead"

// ErrNoGroup is the error for a group that does not exist.
var ErrNoGroup = errors.New("no such group")

// Group describes a group of any type.
type Group struct {
	Name, Type, State string
	Protocol          string // or the assignor
	Members           []Member
	Offsets           []Lag // sorted

	notFound error // the coordinator's, if it has no such group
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

const (
	// groupsAtOnce bounds the groups whose members are asked for at a time.
	groupsAtOnce = 8
	// groupsPerFetch bounds the groups whose offsets one response has.
	groupsPerFetch = 64
)

// Described is a group, or the reason why it has no description.
type Described struct {
	Group *Group
	Err   error
}

// DescribeGroup returns a group's members, offsets and lag.
func DescribeGroup(ctx context.Context, client *kgo.Client, name string) (*Group, error) {
	d := DescribeGroups(ctx, client, name)[0]
	return d.Group, d.Err
}

// DescribeGroups is DescribeGroup for each name. The groups share the requests for offsets, each of which may cost a
// broker a round trip to its object store.
func DescribeGroups(ctx context.Context, client *kgo.Client, names ...string) []Described {
	list := make([]Described, len(names))
	eachGroup(len(names), func(i int) { list[i].Group, list[i].Err = describeMembers(ctx, client, names[i]) })
	var committing []*Described
	for i, d := range list {
		if d.Err == nil && d.Group.Type != TypeShare && d.Group.State != stateDead {
			committing = append(committing, &list[i])
		}
	}
	for some := range slices.Chunk(committing, groupsPerFetch) {
		measureLags(ctx, client, some)
	}
	eachGroup(len(names), func(i int) { list[i].finish(ctx, client) })
	return list
}

func eachGroup(count int, step func(i int)) {
	var tasks errgroup.Group
	tasks.SetLimit(groupsAtOnce)
	for i := range count {
		tasks.Go(func() error {
			step(i)
			return nil
		})
	}
	_ = tasks.Wait() // no task fails
}

// finish adds what RocketMQ's clients know of a classic group, and leaves either a group or an error.
func (d *Described) finish(ctx context.Context, client *kgo.Client) {
	g := d.Group
	if d.Err == nil && g.Type == TypeClassic {
		if len(g.Members) == 0 {
			g.addRocketMQ(rocketMQGroup(ctx, client, g.Name))
		}
		if g.State == stateDead {
			d.Err = cmp.Or(g.notFound, ErrNoGroup)
		}
	}
	if d.Err != nil {
		d.Group = nil
	}
}

// describeMembers returns a group without its offsets, unless it is a share group.
func describeMembers(ctx context.Context, client *kgo.Client, name string) (*Group, error) {
	adm := kadm.NewClient(client)
	// An error here may come from a broker that predates consumer groups. describeClassicGroup reports any other.
	described, _ := adm.DescribeConsumerGroups(ctx, name)
	if g, ok := described[name]; ok && g.Err == nil {
		return describeConsumerGroup(TypeConsumer, g), nil
	}
	if g, ok := findShareGroup(ctx, adm, name); ok {
		return describeShareGroup(ctx, adm, g)
	}
	if g, ok := findStreamsGroup(ctx, client, name); ok {
		return describeStreamsGroup(ctx, client, g)
	}
	return describeClassicGroup(ctx, adm, name)
}

func describeClassicGroup(ctx context.Context, adm *kadm.Client, name string) (*Group, error) {
	described, err := adm.DescribeGroups(ctx, name)
	if err != nil {
		return nil, err
	}
	g := described[name]
	if errors.Is(g.Err, kerr.GroupIDNotFound) {
		g.State = stateDead // as older versions of the request say
	} else if g.Err != nil {
		return nil, g.Err
	}
	d := &Group{Name: name, Type: TypeClassic, State: g.State, Protocol: g.Protocol, notFound: g.Err}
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

// describeConsumerGroup describes a KIP-848 group.
func describeConsumerGroup(groupType string, g kadm.DescribedConsumerGroup) *Group {
	d := &Group{Name: g.Group, Type: groupType, State: g.State, Protocol: g.AssignorName}
	for _, m := range g.Members {
		d.Members = append(d.Members, Member{m.MemberID, m.ClientID, m.ClientHost, m.Assignment})
	}
	return d
}
