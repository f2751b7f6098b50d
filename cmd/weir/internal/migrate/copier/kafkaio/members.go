package kafkaio

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Subscriptions has the topics that the members of each group read, whether or not they commit offsets.
type Subscriptions map[string][]string

// Subscriptions returns those of the selected groups. Kafka does not reveal a classic group's during a rebalance.
func (r *Reader) Subscriptions(ctx context.Context, selected func(group string) bool) (Subscriptions, error) {
	ctx, cancel := context.WithTimeout(ctx, transferTimeout)
	defer cancel()
	listed, err := kmsg.NewPtrListGroupsRequest().RequestWith(ctx, r.client)
	if err == nil {
		err = kerr.ErrorForCode(listed.ErrorCode)
	}
	if err != nil {
		return nil, r.failed("list groups", err)
	}
	byType := map[string][]string{}
	for _, g := range listed.Groups {
		if selected(g.Group) && isActive(g.GroupState) {
			groupType := strings.ToLower(g.GroupType)
			byType[groupType] = append(byType[groupType], g.Group)
		}
	}
	found := Subscriptions{}
	for groupType, names := range byType {
		describe := r.describeClassic // brokers before Kafka 3.8 report no type
		switch groupType {
		case "consumer":
			describe = r.describeConsumer
		case "share":
			describe = r.describeShare
		case "streams":
			describe = r.describeStreams
		}
		for chunk := range slices.Chunk(names, NamesPerRequest) {
			err = cmp.Or(err, describe(ctx, chunk, found))
		}
	}
	return found, r.failed("describe groups", err)
}

// add records a group's topics. It returns err, unless that says that the group has just been deleted.
func (s Subscriptions) add(group string, err error, topics ...[]string) error {
	s[group] = slices.Concat(topics...)
	if errors.Is(err, kerr.GroupIDNotFound) {
		return nil
	}
	return err
}

func (r *Reader) describeClassic(ctx context.Context, names []string, found Subscriptions) error {
	groups, err := r.admin.DescribeGroups(ctx, names...)
	for name, g := range groups {
		err = cmp.Or(err, found.add(name, g.Err, g.JoinTopics(), g.AssignedPartitions().Topics()))
	}
	return err
}

func (r *Reader) describeConsumer(ctx context.Context, names []string, found Subscriptions) error {
	groups, err := r.admin.DescribeConsumerGroups(ctx, names...)
	for name, g := range groups {
		err = cmp.Or(err, found.add(name, g.Err, g.SubscribedTopics(), g.AssignedPartitions().Topics()))
	}
	return err
}

func (r *Reader) describeShare(ctx context.Context, names []string, found Subscriptions) error {
	groups, err := r.admin.DescribeShareGroups(ctx, names...)
	for name, g := range groups {
		err = cmp.Or(err, found.add(name, g.Err, g.SubscribedTopics()))
	}
	return err
}

// describeStreams asks for one group at a time, because the client library does not route this request.
func (r *Reader) describeStreams(ctx context.Context, names []string, found Subscriptions) error {
	for name, coordinator := range r.admin.FindGroupCoordinators(ctx, names...) {
		if coordinator.Err != nil {
			return coordinator.Err
		}
		req := &kmsg.StreamsGroupDescribeRequest{Groups: []string{name}}
		resp, err := req.RequestWith(ctx, r.client.Broker(int(coordinator.NodeID)))
		if err != nil {
			return err
		}
		for _, g := range resp.Groups {
			var topics []string
			if g.Topology != nil {
				for _, part := range g.Topology.Subtopologies {
					topics = append(topics, part.SourceTopics...)
				}
			}
			if err := found.add(name, kerr.ErrorForCode(g.ErrorCode), topics); err != nil {
				return err
			}
		}
	}
	return nil
}
