package kafkaops

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// groupFinder describes those of the named groups that have one type. Only the last finder reports an error for a
// group that it does not find, because a broker may predate the requests of the others.
type groupFinder func(ctx context.Context, client *kgo.Client, names []string) (map[string]Described, error)

// describeMembers has an entry for each name. Only a share group has its offsets.
func describeMembers(ctx context.Context, client *kgo.Client, names []string) map[string]Described {
	all := map[string]Described{}
	rest := slices.Clone(names)
	for _, find := range []groupFinder{findConsumerGroups, findShareGroups, findStreamsGroups, findClassicGroups} {
		if len(rest) == 0 {
			break // a request without names would describe every group
		}
		found, err := find(ctx, client, rest)
		if isDenial(err) {
			found = describeEach(ctx, client, rest, err)
		}
		maps.Copy(all, found)
		rest = slices.DeleteFunc(rest, func(name string) bool { return all[name] != Described{} })
	}
	return all
}

// describeEach follows a request that was denied because of some of its groups, which must not hide the others.
func describeEach(ctx context.Context, client *kgo.Client, names []string, denial error) map[string]Described {
	if len(names) == 1 {
		return map[string]Described{names[0]: {Err: denial}}
	}
	all := map[string]Described{}
	for _, name := range names {
		all[name] = describeMembers(ctx, client, []string{name})[name]
	}
	return all
}

func isDenial(err error) bool {
	_, denied := errors.AsType[*kadm.AuthError](err)
	return denied
}

func findConsumerGroups(ctx context.Context, client *kgo.Client, names []string) (map[string]Described, error) {
	described, err := kadm.NewClient(client).DescribeConsumerGroups(ctx, names...)
	found := map[string]Described{}
	for name, g := range described {
		if g.Err == nil {
			found[name] = Described{Group: describeConsumerGroup(TypeConsumer, g)}
		}
	}
	return found, err
}

// describeConsumerGroup describes a KIP-848 group.
func describeConsumerGroup(groupType string, g kadm.DescribedConsumerGroup) *Group {
	d := &Group{Name: g.Group, Type: groupType, State: g.State, Protocol: g.AssignorName}
	for _, m := range g.Members {
		d.Members = append(d.Members, Member{m.MemberID, m.ClientID, m.ClientHost, m.Assignment})
	}
	return d
}

func findClassicGroups(ctx context.Context, client *kgo.Client, names []string) (map[string]Described, error) {
	described, err := kadm.NewClient(client).DescribeGroups(ctx, names...)
	reason := cmp.Or(err, ErrNoGroup)
	shards, isPartial := errors.AsType[*kadm.ShardErrors](err)
	if isPartial {
		reason = shards.Errs[0].Err
	}
	found := map[string]Described{}
	for _, name := range names {
		g, responded := described[name]
		found[name] = Described{Err: reason}
		if responded {
			found[name] = describeClassicGroup(g)
		}
	}
	return found, err
}

func describeClassicGroup(g kadm.DescribedGroup) Described {
	if errors.Is(g.Err, kerr.GroupIDNotFound) {
		g.State = stateDead // as older versions of the request say
	} else if g.Err != nil {
		return Described{Err: g.Err}
	}
	d := &Group{Name: g.Group, Type: TypeClassic, State: g.State, Protocol: g.Protocol, notFound: g.Err}
	for _, m := range g.Members {
		member := Member{ID: m.MemberID, Client: m.ClientID, Host: m.ClientHost}
		assigned, isConsumer := m.Assigned.AsConsumer()
		if isConsumer {
			for _, t := range assigned.Topics {
				member.Assignment.Add(t.Topic, t.Partitions...)
			}
		}
		d.Members = append(d.Members, member)
	}
	return Described{Group: d}
}
