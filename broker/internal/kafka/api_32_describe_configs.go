package kafka

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/broker/tenant"
	"github.com/weirmq/weir/internal/host"
)

// Kafka's resource types, as DescribeConfigs numbers them.
const (
	resourceTopic         = 2
	resourceBroker        = 4
	resourceBrokerLogger  = 8
	resourceClientMetrics = 16
	resourceGroup         = 32
)

// describeSyncMs bounds how long DescribeConfigs waits to see changes that were made through other brokers.
const describeSyncMs = 1000

// describedGroupsMax bounds the groups of one request. A group need not exist, and its description takes kilobytes.
const describedGroupsMax = 2000

// DescribeConfigs (key 32), v1–4.
//
// Behavior: all settings of a topic, a group or this broker, or the dynamic defaults of all brokers, or those asked
// for, each with value, source, default flag and, on request, synonyms and documentation (v3+). An unknown topic is
// UNKNOWN_TOPIC_OR_PARTITION; another broker or an unknown resource type INVALID_REQUEST. Loggers and client
// metrics subscriptions have no settings. Groups beyond describedGroupsMax are INVALID_REQUEST.
func handleDescribeConfigs(s *Server, sc *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.DescribeConfigsRequest)
	resp := req.ResponseKind().(*kmsg.DescribeConfigsResponse)
	sc, cancel := s.within(sc, describeSyncMs)
	defer cancel()
	_ = s.Topics.CatchUp(sc) // without a controller quorum, describe what this broker knows
	req.Resources = expandTenants(s, req.Resources)
	req.Resources = once(req.Resources, func(r *kmsg.DescribeConfigsRequestResource) configResource {
		return configResource{r.ResourceType, r.ResourceName}
	})
	groups, tooMany := 0, fmt.Sprintf("describe at most %d groups per request", describedGroupsMax)
	for i := range req.Resources {
		want := &req.Resources[i]
		r := kmsg.NewDescribeConfigsResponseResource()
		r.ResourceType, r.ResourceName = want.ResourceType, want.ResourceName
		if want.ResourceType == resourceGroup {
			groups++
		}
		entries, code, text := []configEntry(nil), codeInvalidRequest, tooMany
		if want.ResourceType != resourceGroup || groups <= describedGroupsMax {
			entries, code, text = s.configEntries(int8(want.ResourceType), want.ResourceName)
		}
		r.ErrorCode, r.ErrorMessage = int16(code), errorMessage(text)
		if want.ResourceType == resourceTopic && code == codeNone {
			entries = append(entries, lossEntries(s, want.ResourceName)...)
		}
		for _, e := range entries {
			if wanted(want.ConfigNames, e.name) {
				r.Configs = append(r.Configs, e.response(req.IncludeSynonyms, req.IncludeDocumentation))
			}
		}
		if err := reserveFor(c, &r); err != nil {
			return reply{}, err
		}
		resp.Resources = append(resp.Resources, r)
	}
	return encode(c, resp), nil
}

// wanted reports whether a request for names includes name. A null or empty list asks for all.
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

// configEntries returns the settings of a resource, or an error code and its message.
func (s *Server) configEntries(kind int8, name string) ([]configEntry, Code, string) {
	switch kind {
	case resourceTopic:
		if err := admin.CheckTopicName(name); err != nil {
			return nil, codeInvalidTopic, err.Error()
		}
		t, code := s.find(name, [16]byte{}, false)
		if code != codeNone {
			return nil, code, fmt.Sprintf("topic %s does not exist", name)
		}
		return topicConfigEntries(admin.TopicOverrides(name, t.Configs), topicDefaults(s)), codeNone, ""
	case resourceBroker, resourceBrokerLogger:
		switch {
		case kind == resourceBroker && name == "":
			return dynamicDefaultEntries(s.Topics.Settings()), codeNone, ""
		case !namesThisBroker(s, name):
			return nil, codeInvalidRequest, fmt.Sprintf("this is broker %d, not %.100q", s.Member.NodeID, name)
		case kind == resourceBroker:
			return brokerConfigEntries(s), codeNone, ""
		}
	case tenant.ResourceType:
		return tenantEntries(s, name)
	case resourceGroup, resourceClientMetrics:
		if name == "" {
			return nil, codeInvalidRequest, "the resource name is empty"
		}
		if kind == resourceGroup {
			return groupConfigEntries(s, name), codeNone, ""
		}
	default:
		return nil, codeInvalidRequest, fmt.Sprintf("unknown resource type %d", kind)
	}
	return nil, codeNone, ""
}

// errorMessage returns the nullable message of a response.
func errorMessage(text string) *string {
	if text == "" {
		return nil
	}
	return &text
}
