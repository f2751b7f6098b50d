package kafkaops

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// findStreamsGroup reports whether name is a streams group. It hides errors, which may come from a broker that predates
// streams groups; the caller's next request for the group reports any other.
func findStreamsGroup(
	ctx context.Context, client *kgo.Client, name string,
) (*kmsg.StreamsGroupDescribeResponseGroup, bool) {
	coordinator := kadm.NewClient(client).FindGroupCoordinators(ctx, name)[name]
	if coordinator.Err != nil {
		return nil, false
	}
	req := &kmsg.StreamsGroupDescribeRequest{Groups: []string{name}}
	resp, err := req.RequestWith(ctx, client.Broker(int(coordinator.NodeID)))
	if err != nil || len(resp.Groups) != 1 {
		return nil, false
	}
	g := &resp.Groups[0]
	return g, g.ErrorCode == 0 && g.Topology != nil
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
