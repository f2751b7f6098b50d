package kafka

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/groupcoord/group"
	"github.com/weirmq/weir/broker/internal/streamsgroup"
	"github.com/weirmq/weir/internal/host"
)

// descriptionNotStored is the status of a topology description that the broker does not have.
const descriptionNotStored = 1

// StreamsGroupDescribe (key 89), v0–1.
//
// Behavior: epochs, topology, members, and current and target assignments of streams groups (KIP-1071). A group of
// another type is GROUP_ID_NOT_FOUND.
//
// Version notes: v1 the assignor, and the topology description (KIP-1331), which is never stored, as in Kafka without
// a plugin.
func handleStreamsGroupDescribe(s *Server, _ *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.StreamsGroupDescribeRequest)
	resp := req.ResponseKind().(*kmsg.StreamsGroupDescribeResponse)
	for _, id := range once(req.Groups, func(id *string) string { return *id }) {
		out, err := buildReserved(c, func() kmsg.StreamsGroupDescribeResponseGroup {
			return describeStreamsGroup(s, req, id)
		})
		if err != nil {
			return reply{}, err
		}
		resp.Groups = append(resp.Groups, out)
	}
	return encode(c, resp), nil
}

func describeStreamsGroup(
	s *Server, req *kmsg.StreamsGroupDescribeRequest, id string,
) kmsg.StreamsGroupDescribeResponseGroup {
	out := kmsg.NewStreamsGroupDescribeResponseGroup()
	out.Group = id
	switch d, found, err := s.Groups.DescribeStreams(id); {
	case id == "":
		out.ErrorCode = int16(codeInvalidGroupID)
	case err != nil:
		out.ErrorCode = int16(codeOf(err))
	case !found:
		out.ErrorCode = int16(codeGroupIDNotFound)
		out.ErrorMessage = new("group " + id + " does not exist or is not a streams group")
	default:
		fillStreamsGroup(&out, &d)
		if req.IncludeAuthorizedOperations {
			out.AuthorizedOperations = groupOperations
		}
		if req.IncludeTopologyDescription {
			out.TopologyDescriptionStatus = descriptionNotStored
		}
	}
	return out
}

func fillStreamsGroup(out *kmsg.StreamsGroupDescribeResponseGroup, d *group.StreamsDescription) {
	out.State, out.Epoch, out.AssignmentEpoch = d.State.String(), d.Epoch, d.TargetEpoch
	out.AssignorName, out.Members = new(streamsgroup.AssignorName), convertAll(d.Members, describedStreamsMember)
	subtopologies := make([]kmsg.StreamsGroupDescribeResponseGroupTopologySubtopology, len(d.Subtopologies))
	for i, s := range d.Subtopologies {
		subtopologies[i] = kmsg.StreamsGroupDescribeResponseGroupTopologySubtopology{
			SubtopologyID: s.ID, SourceTopics: s.Sources, RepartitionSinkTopics: s.Sinks,
			StateChangelogTopics:    convertAll(s.Changelogs, wireInternalTopic),
			RepartitionSourceTopics: convertAll(s.Repartitions, wireInternalTopic),
		}
	}
	out.Topology = &kmsg.StreamsGroupDescribeResponseGroupTopology{Epoch: d.TopologyEpoch, Subtopologies: subtopologies}
}

func describedStreamsMember(m streamsgroup.Member) kmsg.StreamsGroupDescribeResponseGroupMember {
	out := kmsg.StreamsGroupDescribeResponseGroupMember{
		MemberID: m.ID, MemberEpoch: m.Epoch, InstanceID: nullIfEmpty(m.InstanceID), RackID: nullIfEmpty(m.Rack),
		ClientID: m.ClientID, ClientHost: m.ClientHost, TopologyEpoch: m.TopologyEpoch, ProcessID: m.ProcessID,
		TaskOffsets: convertAll(m.Offsets, wireTaskOffset), TaskEndOffsets: convertAll(m.EndOffsets, wireTaskOffset),
		Assignment: wireAssignment(m.Assignment), TargetAssignment: wireAssignment(m.Target),
	}
	if e := m.Endpoint; e != (streamsgroup.Endpoint{}) {
		out.UserEndpoint = &kmsg.StreamsGroupDescribeResponseGroupMemberUserEndpoint{Host: e.Host, Port: e.Port}
	}
	for _, tag := range m.Tags {
		out.ClientTags = append(out.ClientTags,
			kmsg.StreamsGroupDescribeResponseGroupMemberClientTag{Key: tag.Key, Value: tag.Value})
	}
	return out
}

// topologyTopics lists the topics that a description reveals. t may be nil.
func topologyTopics(t *kmsg.StreamsGroupDescribeResponseGroupTopology) (topics []string) {
	if t == nil {
		return nil
	}
	for _, s := range t.Subtopologies {
		topics = append(append(topics, s.SourceTopics...), s.RepartitionSinkTopics...)
		for _, internal := range slices.Concat(s.RepartitionSourceTopics, s.StateChangelogTopics) {
			topics = append(topics, internal.Topic)
		}
	}
	return topics
}
