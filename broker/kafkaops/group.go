package kafkaops

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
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
	// requestsAtOnce bounds the requests that are in flight for a list of groups or partitions.
	requestsAtOnce = 8
	// groupsPerRequest bounds the groups whose members or offsets one response has.
	groupsPerRequest = 64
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

// DescribeGroups is DescribeGroup for each name. The groups share their requests, each of which may cost a broker a
// round trip to its object store.
func DescribeGroups(ctx context.Context, client *kgo.Client, names ...string) []Described {
	return describeGroups(ctx, client, names, func(string) bool { return true })
}

// describeGroups asks for RocketMQ's part only if mayBeRocketMQ, because that takes a request for each group.
func describeGroups(
	ctx context.Context, client *kgo.Client, names []string, mayBeRocketMQ func(name string) bool,
) []Described {
	list := make([]Described, len(names))
	batches := slices.Collect(slices.Chunk(names, groupsPerRequest))
	readers := make([][]progress, len(batches))
	inParallel(len(batches), func(i int) {
		batch := list[i*groupsPerRequest:][:len(batches[i])]
		found := describeMembers(ctx, client, batches[i])
		for j, name := range batches[i] {
			batch[j] = found[name]
		}
		readers[i] = fetchProgress(ctx, client, batch)
	})
	compareWithLogs(ctx, client, slices.Concat(readers...))
	inParallel(len(names), func(i int) { list[i].finish(ctx, client, mayBeRocketMQ(names[i])) })
	return list
}

func inParallel(count int, step func(i int)) {
	var tasks errgroup.Group
	tasks.SetLimit(requestsAtOnce)
	for i := range count {
		tasks.Go(func() error {
			step(i)
			return nil
		})
	}
	_ = tasks.Wait() // no task fails
}

// finish adds what RocketMQ's clients know of a classic group, and leaves either a group or an error.
func (d *Described) finish(ctx context.Context, client *kgo.Client, mayBeRocketMQ bool) {
	g := d.Group
	if d.Err == nil && g.Type == TypeClassic {
		if len(g.Members) == 0 && mayBeRocketMQ {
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
