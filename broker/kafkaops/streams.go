package kafkaops

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// findStreamsGroups returns no error: the next finder meets any that concerns a classic group.
func findStreamsGroups(ctx context.Context, client *kgo.Client, names []string) (map[string]Described, error) {
	byCoordinator := map[int32][]string{}
	for name, coordinator := range kadm.NewClient(client).FindGroupCoordinators(ctx, names...) {
		if coordinator.Err == nil {
			byCoordinator[coordinator.NodeID] = append(byCoordinator[coordinator.NodeID], name)
		}
	}
	found := map[string]Described{}
	for id, groups := range byCoordinator {
		req := &kmsg.StreamsGroupDescribeRequest{Groups: groups}
		resp, err := req.RequestWith(ctx, client.Broker(int(id)))
		if err != nil {
			continue
		}
		for _, g := range resp.Groups {
			if g.ErrorCode == 0 && g.Topology != nil {
				group, failure := describeStreamsGroup(ctx, client, &g)
				found[g.Group] = Described{group, failure}
			}
		}
	}
	return found, nil
}

// describeStreamsGroup describes a streams group like a consumer group, whose members own the input partitions of
// their active tasks.
func describeStreamsGroup(
	ctx context.Context, client *kgo.Client, g *kmsg.StreamsGroupDescribeResponseGroup,
) (*Group, error) {
	inputs := map[string][]string{}
	var all []string
	for _, s := range g.Topology.Subtopologies {
		topics := slices.Clone(s.SourceTopics)
		for _, t := range s.RepartitionSourceTopics {
			topics = append(topics, t.Topic)
		}
		inputs[s.SubtopologyID], all = topics, append(all, topics...)
	}
	existing, err := kadm.NewClient(client).ListTopics(ctx, all...)
	if err != nil {
		return nil, err
	}
	described := kadm.DescribedConsumerGroup{Group: g.Group, State: g.State, AssignorName: TypeStreams}
	for _, m := range g.Members {
		member := kadm.ConsumerGroupMember{MemberID: m.MemberID, ClientID: m.ClientID, ClientHost: m.ClientHost}
		for _, tasks := range m.Assignment.ActiveTasks {
			for _, topic := range inputs[tasks.SubtopologyID] {
				// A topic may be narrower than another input of its subtopology.
				absent := func(p int32) bool { return int(p) >= len(existing[topic].Partitions) }
				member.Assignment.Add(topic, slices.DeleteFunc(slices.Clone(tasks.Partitions), absent)...)
			}
		}
		described.Members = append(described.Members, member)
	}
	return describeConsumerGroup(TypeStreams, described), nil
}
