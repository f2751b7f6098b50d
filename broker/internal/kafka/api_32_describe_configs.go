package kafka

import (
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/host"
)

// Kafka's resource types, as DescribeConfigs numbers them.
const (
	resourceTopic  = 2
	resourceBroker = 4
)

// describeSyncMs bounds how long DescribeConfigs waits to see changes that were made through other brokers.
const describeSyncMs = 1000

// DescribeConfigs (key 32), v1–4.
//
// Behavior: all settings of a topic or of this broker, or those asked for, each with value, source,
// default flag and, on request, synonyms and documentation (v3+). An unknown topic is
// UNKNOWN_TOPIC_OR_PARTITION; another resource type INVALID_REQUEST.
func handleDescribeConfigs(s *Server, sc *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.DescribeConfigsRequest)
	resp := req.ResponseKind().(*kmsg.DescribeConfigsResponse)
	sc, cancel := s.within(sc, describeSyncMs)
	defer cancel()
	_ = s.Topics.CatchUp(sc) // without a controller quorum, describe what this broker knows
	req.Resources = once(req.Resources, func(r *kmsg.DescribeConfigsRequestResource) configResource {
		return configResource{r.ResourceType, r.ResourceName}
	})
	for i := range req.Resources {
		want := &req.Resources[i]
		r := kmsg.NewDescribeConfigsResponseResource()
		r.ResourceType, r.ResourceName = want.ResourceType, want.ResourceName
		entries, code := s.configEntries(int8(want.ResourceType), want.ResourceName)
		r.ErrorCode = int16(code)
		for _, e := range entries {
			if wanted(want.ConfigNames, e.name) {
				r.Configs = append(r.Configs, e.response(req.IncludeSynonyms, req.IncludeDocumentation))
			}
		}
		resp.Resources = append(resp.Resources, r)
	}
	return encode(c, resp), nil
}

// wanted: a list of names that is null or empty asks for all.
func wanted(names []string, name string) bool {
	if len(names) == 0 {
		return true
	}
	for _, n := range names {
		if n == name {
			return true
		}
	}
	return false
}

func (s *Server) configEntries(kind int8, name string) ([]configEntry, Code) {
	switch kind {
	case resourceTopic:
		if admin.CheckTopicName(name) != nil {
			return nil, codeInvalidTopic
		}
		t, code := s.find(name, [16]byte{}, false)
		if code != codeNone {
			return nil, code
		}
		return topicConfigEntries(admin.TopicOverrides(name, t.Configs), s.Topics.Defaults), codeNone
	case resourceBroker:
		if name == "" {
			return nil, codeNone // the dynamic cluster-wide defaults, of which weir has none
		}
		if name != strconv.Itoa(int(s.Member.NodeID)) {
			return nil, codeInvalidRequest
		}
		return brokerConfigEntries(s), codeNone
	default:
		return nil, codeInvalidRequest
	}
}
