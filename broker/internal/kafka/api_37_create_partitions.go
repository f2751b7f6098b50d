package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/host"
)

// CreatePartitions (key 37), v0–3.
//
// Behavior: raises a topic's number of partitions to Count; one result a topic. Fewer, or as many as
// there are, is INVALID_PARTITIONS. Assignments are refused. validate_only changes nothing. The request
// is worked on for timeout_ms, ten seconds at most.
func handleCreatePartitions(s *Server, sc *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.CreatePartitionsRequest)
	resp := req.ResponseKind().(*kmsg.CreatePartitionsResponse)
	sc, cancel := s.within(sc, req.TimeoutMillis)
	defer cancel()
	late := s.Topics.CatchUp(sc) != nil // as for DeleteTopics
	for i := range req.Topics {
		want := &req.Topics[i]
		growth := admin.Growth{Topic: want.Topic, Count: want.Count, Assigned: len(want.Assignment) > 0}
		code, text := describeError(s.Admin.AddPartitions(sc, growth, req.ValidateOnly))
		if late && (code == codeUnknownTopicOrPartition || code == codeInvalidPartitions) {
			code, text = codeRequestTimedOut, "could not fetch topic metadata from the controllers"
		}
		r := kmsg.NewCreatePartitionsResponseTopic()
		r.Topic, r.ErrorCode = want.Topic, int16(code)
		if text != "" {
			r.ErrorMessage = kmsg.StringPtr(text)
		}
		resp.Topics = append(resp.Topics, r)
	}
	return encode(c, resp), nil
}
