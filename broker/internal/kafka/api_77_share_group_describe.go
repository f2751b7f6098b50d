package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/groupcoord/group"
	"github.com/weirmq/weir/internal/host"
)

// ShareGroupDescribe (key 77), v1.
//
// Behavior: epochs, members and assignments of share groups (KIP-932). A group of another type is GROUP_ID_NOT_FOUND.
func handleShareGroupDescribe(s *Server, _ *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.ShareGroupDescribeRequest)
	resp := req.ResponseKind().(*kmsg.ShareGroupDescribeResponse)
	for _, id := range once(req.GroupIDs, func(id *string) string { return *id }) {
		out, err := buildReserved(c, func() kmsg.ShareGroupDescribeResponseGroup {
			return describeShareGroup(s, req, id)
		})
		if err != nil {
			return reply{}, err
		}
		resp.Groups = append(resp.Groups, out)
	}
	return encode(c, resp), nil
}

func describeShareGroup(
	s *Server, req *kmsg.ShareGroupDescribeRequest, id string,
) kmsg.ShareGroupDescribeResponseGroup {
	out := kmsg.NewShareGroupDescribeResponseGroup()
	out.GroupID = id
	switch d, found, err := s.Groups.DescribeShare(id); {
	case id == "":
		out.ErrorCode = int16(codeInvalidGroupID)
	case err != nil:
		out.ErrorCode = int16(codeOf(err))
	case !found:
		out.ErrorCode = int16(codeGroupIDNotFound)
		out.ErrorMessage = kmsg.StringPtr("group " + id + " does not exist or is not a share group")
	default:
		out.GroupState, out.Assignor = d.State.String(), d.Assignor
		out.GroupEpoch, out.AssignmentEpoch = d.Epoch, d.TargetEpoch
		for i := range d.Members {
			out.Members = append(out.Members, describedShareMember(&d.Members[i]))
		}
		if req.IncludeAuthorizedOperations {
			out.AuthorizedOperations = groupOperations
		}
	}
	return out
}

func describedShareMember(m *group.DescribedConsumer) kmsg.ShareGroupDescribeResponseGroupMember {
	out := kmsg.ShareGroupDescribeResponseGroupMember{
		MemberID: m.MemberID, RackID: nullIfEmpty(m.Rack), MemberEpoch: m.Epoch,
		ClientID: m.ClientID, ClientHost: m.ClientHost, SubscribedTopicNames: m.Topics,
	}
	for _, t := range m.Assignment {
		out.Assignment.TopicPartitions = append(out.Assignment.TopicPartitions,
			kmsg.ShareGroupDescribeResponseGroupMemberAssignmentTopicPartition{
				TopicID: t.TopicID, Topic: t.Topic, Partitions: t.Partitions,
			})
	}
	return out
}
