package kafka

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/groupcoord"
	"github.com/weirmq/weir/broker/internal/groupcoord/group"
	"github.com/weirmq/weir/internal/host"
)

// OffsetDelete (key 47), v0.
//
// Behavior: deletes committed offsets and responds when that is durable. A topic that a member subscribes to is
// GROUP_SUBSCRIBED_TO_TOPIC. A group whose members are not consumers is NON_EMPTY_GROUP.
func handleOffsetDelete(s *Server, sc *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.OffsetDeleteRequest)
	resp := req.ResponseKind().(*kmsg.OffsetDeleteResponse)
	switch {
	case req.Group == "":
		resp.ErrorCode = int16(codeInvalidGroupID)
		return encode(c, resp), nil
	case s.Topics.CatchUp(sc) != nil:
		resp.ErrorCode = int16(codeCoordinatorLoadInProgress)
		return encode(c, resp), nil
	}
	var parts []group.Part
	var codes []*int16 // of parts, in the response
	for _, rt := range req.Topics {
		out := kmsg.OffsetDeleteResponseTopic{
			Topic: rt.Topic, Partitions: make([]kmsg.OffsetDeleteResponseTopicPartition, len(rt.Partitions)),
		}
		t := s.Topics.Live(rt.Topic)
		for i, rp := range rt.Partitions {
			p := &out.Partitions[i]
			p.Partition, p.ErrorCode = rp.Partition, int16(codeUnknownTopicOrPartition)
			if t != nil && t.Has(rp.Partition) {
				parts = append(parts, group.Part{Topic: t.Name, TopicID: t.ID, Partition: rp.Partition})
				codes = append(codes, &p.ErrorCode)
			}
		}
		resp.Topics = append(resp.Topics, out)
	}
	r, err := groupcoord.Ask[group.DeleteOffsetsResult](sc, s.Groups, req.Group,
		func(t group.Token) group.Event { return group.DeleteOffsets{Token: t, Parts: parts} })
	if code := resultCode(r.Kind, err); code != codeNone {
		resp.ErrorCode, resp.Topics = int16(code), nil
	}
	for i, k := range r.Kinds {
		*codes[i] = int16(groupCode(k))
		detail := fmt.Sprintf("topic %s, partition %d", parts[i].Topic, parts[i].Partition)
		change := access.Change{Action: "DeleteOffsets", Name: req.Group, Detail: detail}
		c.identity.LogChange(change, groupcoord.AsError(k, err))
	}
	return encode(c, resp), nil
}
