package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/host"
)

// DeleteTopics (key 20), v1–6.
//
// Behavior: MarkDeleting, then every owner stops appending and confirms, then the topic and its streams
// leave metadata, and only then the answer (PROTOCOL rule 37). Its objects become garbage as their last
// live entries go; their bytes follow in the background. All topics of the request are marked first, and then
// waited for, timeout_ms and ten seconds at most; one that is not gone by then is REQUEST_TIMED_OUT, and goes.
//
// Version notes: v5 error message; v6 topic ids.
func handleDeleteTopics(s *Server, sc *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.DeleteTopicsRequest)
	resp := req.ResponseKind().(*kmsg.DeleteTopicsResponse)
	sc, cancel := s.within(sc, req.TimeoutMillis)
	defer cancel()
	unsure := s.Topics.CatchUp(sc) != nil // without it what is found is deleted, and what is not may be there
	var last uint64                       // the index of the last mark
	mark := func(name string, id [16]byte, byID bool) {
		r, index := s.markRequested(sc, name, id, byID)
		if unsure && (r.ErrorCode == int16(codeUnknownTopicOrPartition) || r.ErrorCode == int16(codeUnknownTopicID)) {
			r.ErrorCode = int16(codeRequestTimedOut)
		}
		resp.Topics, last = append(resp.Topics, r), max(last, index)
	}
	for _, name := range req.TopicNames { // below v6
		mark(name, [16]byte{}, false)
	}
	for i := range req.Topics {
		if name := req.Topics[i].Topic; name != nil {
			mark(*name, [16]byte{}, false)
		} else {
			mark("", req.Topics[i].TopicID, true)
		}
	}
	late := s.Topics.AwaitApplied(sc, last) // one that requests did not see yet is not gone because they do not
	for i := range resp.Topics {
		// The replica.Manager stops the partitions.
		if r := &resp.Topics[i]; r.ErrorCode == 0 && (late != nil || s.Topics.AwaitGone(sc, r.TopicID) != nil) {
			r.ErrorCode = int16(codeRequestTimedOut)
		}
	}
	return encode(c, resp), nil
}

// markRequested marks one topic of the request for deletion, and returns the index of that.
func (s *Server) markRequested(
	sc *host.Scope, name string, id [16]byte, byID bool,
) (kmsg.DeleteTopicsResponseTopic, uint64) {
	r := kmsg.NewDeleteTopicsResponseTopic()
	t, code := s.find(name, id, byID)
	if code == codeUnknownTopicOrPartition {
		if soon, found := s.Topics.PendingID(name); found {
			t, code = &replica.Topic{Name: name, ID: soon}, codeNone
		}
	}
	r.TopicID = id
	if t != nil {
		r.Topic, r.TopicID = kmsg.StringPtr(t.Name), t.ID
	} else if !byID {
		r.Topic = kmsg.StringPtr(name)
	}
	var index uint64
	if code == codeNone {
		marked, err := s.Admin.MarkDeleting(sc, t.Name, t.ID)
		index, code = marked, codeOf(err)
	}
	r.ErrorCode = int16(code)
	return r, index
}
