package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/internal/host"
)

// DeleteTopics (key 20), v1–6.
//
// Behavior: the topic is marked as deleting, every leader stops appending and confirms that, and the topic and its
// streams leave metadata. Only then is the answer sent (PROTOCOL rule 37). Objects that have no live entries left are
// deleted in the background. All topics of the request are marked concurrently, and then waited for, until timeout_ms;
// one that is not gone by then is REQUEST_TIMED_OUT, but its deletion continues. A topic that is named twice is
// INVALID_REQUEST and stays. Without delete.topic.enable, every topic is refused.
//
// Version notes: v3 TOPIC_DELETION_DISABLED in place of INVALID_REQUEST; v5 error message; v6 topic ids.
func handleDeleteTopics(s *Server, sc *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.DeleteTopicsRequest)
	if refusal := refuseDisabledDeletion(s, req); refusal != nil {
		return encode(c, refusal), nil
	}
	resp := req.ResponseKind().(*kmsg.DeleteTopicsResponse)
	sc, cancel := s.within(sc, req.TimeoutMillis)
	defer cancel()
	// If the catch-up fails, known topics are still deleted, but an unknown one may exist and is REQUEST_TIMED_OUT.
	unsure := s.Admin.CatchUp(sc) != nil
	for _, name := range req.TopicNames { // below v6
		req.Topics = append(req.Topics, kmsg.DeleteTopicsRequestTopic{Topic: &name})
	}
	topicOf := func(t *kmsg.DeleteTopicsRequestTopic) topicRef { // by id where the topic exists
		if t.Topic != nil && t.TopicID == [16]byte{} {
			if known := s.Topics.Live(*t.Topic); known != nil {
				return topicRef{id: known.ID}
			}
		}
		return refOf(t.Topic, t.TopicID)
	}
	resolved := make([]deletion, len(req.Topics))
	for i := range req.Topics {
		resolved[i] = deletion{&req.Topics[i], topicOf(&req.Topics[i])}
	}
	target := func(d *deletion) topicRef { return d.target }
	spelling := func(t *kmsg.DeleteTopicsRequestTopic) topicRef { return refOf(t.Topic, t.TopicID) }
	// count says how often the request means each topic, and spelled how often it uses the very same name or id.
	count, spelled := occurrences(resolved, target), occurrences(req.Topics, spelling)
	resolved = once(resolved, target)
	resp.Topics = make([]kmsg.DeleteTopicsResponseTopic, len(resolved))
	marks := make([]uint64, len(resolved)) // metadata indexes
	admin.Each(sc, s.h, len(resolved), func(i int) topicRef { return resolved[i].target }, func(i int) {
		d := resolved[i]
		r := kmsg.DeleteTopicsResponseTopic{Topic: d.Topic, TopicID: d.TopicID, ErrorCode: int16(codeInvalidRequest)}
		switch {
		case (d.Topic == nil) == (d.TopicID == [16]byte{}):
			r.ErrorMessage = new("give either the topic's name or its id")
		case count[d.target] > 1:
			r.ErrorMessage = new(duplicateTopic)
			if t := s.Topics.ByID(d.target.id); t != nil && spelled[spelling(d.DeleteTopicsRequestTopic)] == 1 {
				r.Topic, r.TopicID = &t.Name, t.ID // clients look the result up by either
			}
		default:
			r, marks[i] = s.markRequested(sc, c.identity, refOf(d.Topic, d.TopicID).name, d.TopicID, d.Topic == nil)
		}
		if unsure && unknownTopic(r.ErrorCode) {
			r.ErrorCode = int16(codeRequestTimedOut)
		}
		resp.Topics[i] = r
	})
	for i := range resp.Topics {
		if r := &resp.Topics[i]; r.ErrorCode == 0 {
			r.ErrorCode = int16(codeOf(s.Admin.AwaitDeleted(sc, r.TopicID, marks[i])))
		}
	}
	return encode(c, resp), nil
}

// refuseDisabledDeletion returns the response to a request while delete.topic.enable is false, and otherwise nil.
func refuseDisabledDeletion(s *Server, req *kmsg.DeleteTopicsRequest) kmsg.Response {
	code, message := describeError(s.Admin.CheckDeletionEnabled())
	if code == codeNone {
		return nil
	}
	if req.Version < 3 {
		code = codeInvalidRequest
	}
	resp := req.ResponseKind().(*kmsg.DeleteTopicsResponse)
	refuse := func(name *string, id [16]byte) {
		resp.Topics = append(resp.Topics,
			kmsg.DeleteTopicsResponseTopic{Topic: name, TopicID: id, ErrorCode: int16(code), ErrorMessage: &message})
	}
	for i := range req.TopicNames {
		refuse(&req.TopicNames[i], [16]byte{})
	}
	for _, t := range req.Topics {
		refuse(t.Topic, t.TopicID)
	}
	return resp
}

// deletion is an entry of the request and the topic that it means.
type deletion struct {
	*kmsg.DeleteTopicsRequestTopic
	target topicRef
}

// markRequested marks one topic of the request for deletion, and returns its result and the metadata index of the mark.
func (s *Server) markRequested(
	sc *host.Scope, by *access.Client, name string, id [16]byte, byID bool,
) (kmsg.DeleteTopicsResponseTopic, uint64) {
	r := kmsg.NewDeleteTopicsResponseTopic()
	r.TopicID = id
	var err error
	if byID {
		var t *replica.Topic
		t, err = s.lookup("", id, true)
		if err == nil {
			r.Topic = &t.Name
		}
	} else {
		r.Topic = &name
		r.TopicID, err = s.Admin.FindDeletable(name)
	}
	var index uint64
	if err == nil {
		index, err = by.Admin().MarkDeleting(sc, *r.Topic, r.TopicID)
	}
	r.ErrorCode = int16(codeOf(err))
	return r, index
}
