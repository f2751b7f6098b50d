package kafka

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/broker/internal/topicconfig"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/metadata"
)

// CreateTopics (key 19), v2–7.
//
// Behavior: one result a topic. -1 partitions means the default; a replication factor of -1 or from 1 on is
// taken, because the object store and not a number of brokers keeps the data; replica assignments are refused.
// An unknown setting is INVALID_CONFIG. After success Metadata shows the topic at once. validate_only
// checks everything and creates nothing. The request is worked on for timeout_ms, ten seconds at most: what
// is not done by then is REQUEST_TIMED_OUT.
//
// Version notes: v4 defaults by -1; v5 the answer echoes settings; v7 topic id.
func handleCreateTopics(s *Server, sc *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.CreateTopicsRequest)
	resp := req.ResponseKind().(*kmsg.CreateTopicsResponse)
	sc, cancel := s.within(sc, req.TimeoutMillis)
	defer cancel()
	count := map[string]int{}
	for i := range req.Topics {
		count[req.Topics[i].Topic]++
	}
	for i := range req.Topics {
		want := &req.Topics[i]
		if n := count[want.Topic]; n > 1 {
			if n < 1<<20 { // answer a repeated name once
				count[want.Topic] = 1 << 20
				resp.Topics = append(resp.Topics, createdTopic(want.Topic, codeInvalidRequest, "duplicate topic in the request"))
			}
			continue
		}
		resp.Topics = append(resp.Topics, s.createRequested(sc, want, req.ValidateOnly))
	}
	return encode(c, resp), nil
}

func createdTopic(name string, code Code, text string) kmsg.CreateTopicsResponseTopic {
	r := kmsg.NewCreateTopicsResponseTopic()
	r.Topic, r.ErrorCode = name, int16(code)
	r.NumPartitions, r.ReplicationFactor = -1, -1
	if text != "" {
		r.ErrorMessage = kmsg.StringPtr(text)
	}
	return r
}

// createRequested checks one topic of the request and creates it.
func (s *Server) createRequested(
	sc *host.Scope, want *kmsg.CreateTopicsRequestTopic, validateOnly bool,
) kmsg.CreateTopicsResponseTopic {
	partitions, set, code, text := s.checkCreate(want)
	if code != codeNone {
		return createdTopic(want.Topic, code, text)
	}
	if name, gated := topicconfig.Overrides(set).NeedsUpgrade(); gated && !s.Member.HasStorageLevel() {
		if s.Topics.CatchUp(sc) != nil || !s.Member.HasStorageLevel() {
			return createdTopic(want.Topic, codeInvalidConfig, session.NeedsUpgrade("this value of "+name))
		}
	}
	r := createdTopic(want.Topic, codeNone, "")
	if !validateOnly {
		wish := admin.TopicSpec{Name: want.Topic, Partitions: partitions, Configs: set, AwaitDeletion: true}
		t, err := s.Admin.CreateTopic(sc, &wish)
		if code, text := describeError(err); code != codeNone {
			return createdTopic(want.Topic, code, text)
		}
		r.TopicID = t.ID
		admin.WarnIfCompact(s.h, t.Name, set)
	}
	r.NumPartitions, r.ReplicationFactor = partitions, 1
	for _, e := range topicConfigEntries(admin.TopicOverrides(want.Topic, set), s.Topics.Defaults) {
		rc := kmsg.NewCreateTopicsResponseTopicConfig()
		rc.Name, rc.Value, rc.Source = e.name, kmsg.StringPtr(e.value), int8(e.source)
		r.Configs = append(r.Configs, rc)
	}
	return r
}

// checkCreate validates a requested topic; the text says why when the code is not codeNone.
func (s *Server) checkCreate(want *kmsg.CreateTopicsRequestTopic) (int32, []metadata.Config, Code, string) {
	if err := admin.CheckTopicName(want.Topic); err != nil {
		return 0, nil, codeInvalidTopic, err.Error()
	}
	if t := s.Topics.ByName(want.Topic); t != nil && !t.Deleting {
		return 0, nil, codeTopicAlreadyExists, fmt.Sprintf("topic %s already exists", want.Topic)
	}
	if len(want.ReplicaAssignment) > 0 {
		return 0, nil, codeInvalidReplicaAssignment, "replica assignments are not supported: the controller places partitions"
	}
	partitions := want.NumPartitions
	if partitions == -1 {
		partitions = s.cfg.Partitions
	}
	if partitions < 1 || partitions > metadata.MaxPartitions {
		return 0, nil, codeInvalidPartitions, fmt.Sprintf("the partition count must be between 1 and %d, or -1",
			metadata.MaxPartitions)
	}
	if f := want.ReplicationFactor; f != -1 && f < 1 {
		return 0, nil, codeInvalidReplicationFactor, "the replication factor must be at least 1, or -1"
	}
	var changes []topicconfig.Change
	for _, cfg := range want.Configs {
		if cfg.Value != nil { // null: the default
			changes = append(changes, topicconfig.Change{Op: topicconfig.Set, Name: cfg.Name, Value: *cfg.Value})
		}
	}
	set, err := topicconfig.Overrides{}.Apply(changes)
	if err != nil {
		return 0, nil, codeInvalidConfig, err.Error()
	}
	return partitions, set, codeNone, ""
}
