package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/groupcoord/group"
	"github.com/weirmq/weir/internal/host"
)

// ConsumerGroupDescribe (key 69), v0–1.
//
// Behavior: epochs, members, and current and target assignments of consumer groups (KIP-848). A classic group is
// GROUP_ID_NOT_FOUND, which makes admin clients fall back to DescribeGroups.
//
// Version notes: v1 member type (KIP-1099).
func handleConsumerGroupDescribe(s *Server, _ *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.ConsumerGroupDescribeRequest)
	resp := req.ResponseKind().(*kmsg.ConsumerGroupDescribeResponse)
	for _, id := range once(req.Groups, func(id *string) string { return *id }) {
		out, err := buildReserved(c, func() kmsg.ConsumerGroupDescribeResponseGroup {
			return describeConsumerGroup(s, req, id)
		})
		if err != nil {
			return reply{}, err
		}
		resp.Groups = append(resp.Groups, out)
	}
	return encode(c, resp), nil
}

func describeConsumerGroup(
	s *Server, req *kmsg.ConsumerGroupDescribeRequest, id string,
) kmsg.ConsumerGroupDescribeResponseGroup {
	out := kmsg.NewConsumerGroupDescribeResponseGroup()
	out.Group = id
	switch d, found, err := s.Groups.DescribeConsumer(id); {
	case id == "":
		out.ErrorCode = int16(codeInvalidGroupID)
	case err != nil:
		out.ErrorCode = int16(codeOf(err))
	case !found:
		out.ErrorCode = int16(codeGroupIDNotFound)
		out.ErrorMessage = kmsg.StringPtr("group " + id + " does not exist or is not a consumer group")
	default:
		out.State, out.Epoch, out.AssignmentEpoch, out.AssignorName = d.State.String(), d.Epoch, d.TargetEpoch, d.Assignor
		for i := range d.Members {
			out.Members = append(out.Members, describedConsumer(&d.Members[i]))
		}
		if req.IncludeAuthorizedOperations {
			out.AuthorizedOperations = groupOperations
		}
	}
	return out
}

func describedConsumer(m *group.DescribedConsumer) kmsg.ConsumerGroupDescribeResponseGroupMember {
	out := kmsg.ConsumerGroupDescribeResponseGroupMember{
		MemberID: m.MemberID, InstanceID: nullIfEmpty(m.InstanceID), RackID: nullIfEmpty(m.Rack), MemberEpoch: m.Epoch,
		ClientID: m.ClientID, ClientHost: m.ClientHost, SubscribedTopics: m.Topics, SubscribedTopicRegex: &m.Regex,
		Assignment: describedAssignment(m.Assignment), TargetAssignment: describedAssignment(m.Target),
	}
	if !m.Classic {
		out.MemberType = 1 // the consumer protocol; 0 is the classic one
	}
	return out
}

func describedAssignment(topics []group.TopicPartitions) (a kmsg.Assignment) {
	for _, t := range topics {
		a.TopicPartitions = append(a.TopicPartitions,
			kmsg.AssignmentTopicPartition{TopicID: t.TopicID, Topic: t.Topic, Partitions: t.Partitions})
	}
	return a
}
