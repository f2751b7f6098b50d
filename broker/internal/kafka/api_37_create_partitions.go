package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/internal/host"
)

// CreatePartitions (key 37), v0–3.
//
// Behavior: raises a topic's number of partitions to Count; one result a topic. Fewer, or as many as
// there are, is INVALID_PARTITIONS. Assignments work as in CreateTopics. validate_only changes nothing. The topics
// grow concurrently, for timeout_ms.
func handleCreatePartitions(s *Server, sc *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.CreatePartitionsRequest)
	resp := req.ResponseKind().(*kmsg.CreatePartitionsResponse)
	sc, cancel := s.within(sc, req.TimeoutMillis)
	defer cancel()
	late := s.Admin.CatchUp(sc) != nil // as for DeleteTopics
	name := func(t *kmsg.CreatePartitionsRequestTopic) string { return t.Topic }
	count := occurrences(req.Topics, name)
	topics := once(req.Topics, name)
	resp.Topics = make([]kmsg.CreatePartitionsResponseTopic, len(topics))
	admin.Each(sc, s.h, len(topics), func(i int) string { return topics[i].Topic }, func(i int) {
		want := &topics[i]
		growth := admin.Growth{Topic: want.Topic, Count: want.Count}
		if want.Assignment != nil {
			growth.Assignment = make(admin.Assignment, len(want.Assignment))
		}
		for j, a := range want.Assignment {
			growth.Assignment[j] = a.Replicas
		}
		code, text := codeInvalidRequest, duplicateTopic
		if count[want.Topic] == 1 {
			code, text = describeError(c.identity.Admin().AddPartitions(sc, growth, req.ValidateOnly))
		}
		if late && (code == codeUnknownTopicOrPartition || code == codeInvalidPartitions) {
			code, text = codeRequestTimedOut, "could not fetch topic metadata from the controllers"
		}
		r := kmsg.NewCreatePartitionsResponseTopic()
		r.Topic, r.ErrorCode, r.ErrorMessage = want.Topic, int16(code), errorMessage(text)
		resp.Topics[i] = r
	})
	return encode(c, resp), nil
}
