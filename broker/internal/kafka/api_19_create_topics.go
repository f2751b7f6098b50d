package kafka

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/controller/clustersettings"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
)

// CreateTopics (key 19), v2–7.
//
// Behavior: one result per topic. -1 partitions means the default. A replication factor of -1, or any of at least 1, is
// accepted, because the object store keeps the data, not a number of brokers. With replica assignments, the first
// available replica of each partition leads it, and the partition is pinned there. An unknown setting is
// INVALID_CONFIG. After success Metadata shows the topic at once. validate_only checks everything and creates nothing.
// The topics are created concurrently, for timeout_ms: what is not done by then is REQUEST_TIMED_OUT. More than
// admin.CreatedTopicsMax topics are all POLICY_VIOLATION, as in Kafka.
//
// Version notes: v4 allows -1 for the defaults; v5 the answer echoes settings; v7 topic id.
func handleCreateTopics(s *Server, sc *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.CreateTopicsRequest)
	resp := req.ResponseKind().(*kmsg.CreateTopicsResponse)
	sc, cancel := s.within(sc, req.TimeoutMillis)
	defer cancel()
	assigned := func(t kmsg.CreateTopicsRequestTopic) bool { return len(t.ReplicaAssignment) > 0 }
	if slices.ContainsFunc(req.Topics, assigned) {
		_ = s.Topics.CatchUp(sc) // to know a broker that has just joined; without a quorum the creation fails anyway
	}
	name := func(t *kmsg.CreateTopicsRequestTopic) string { return t.Topic }
	count := occurrences(req.Topics, name)
	tooMany := fmt.Sprintf("create at most %d topics per request", admin.CreatedTopicsMax)
	topics := once(req.Topics, name)
	resp.Topics = make([]kmsg.CreateTopicsResponseTopic, len(topics))
	overrides := make([]topicconfig.Overrides, len(topics))
	admin.Each(sc, s.h, len(topics), func(i int) string { return admin.NameKey(topics[i].Topic) }, func(i int) {
		switch want := &topics[i]; {
		case len(count) > admin.CreatedTopicsMax: // the response would list every setting of each, also with validate_only
			resp.Topics[i] = createdTopic(want.Topic, codePolicyViolation, tooMany)
		case count[want.Topic] > 1:
			resp.Topics[i] = createdTopic(want.Topic, codeInvalidRequest, duplicateTopic)
		default:
			resp.Topics[i], overrides[i] = s.createRequested(sc, c.identity, want, req.ValidateOnly)
		}
	})
	if err := c.reserve(len(topics) * echoedSettingsBytes); err != nil {
		return reply{}, err
	}
	echoSettings(resp.Topics, overrides, topicDefaults(s))
	return encode(c, resp), nil
}

// echoedSettingsBytes is the memory that the settings of one topic take in a response.
const echoedSettingsBytes = 4 << 10

// echoSettings lists the settings of each created topic. Building a list costs more than the rest of a creation, so
// consecutive topics with the same overrides share one.
func echoSettings(
	topics []kmsg.CreateTopicsResponseTopic, overrides []topicconfig.Overrides, cluster *clustersettings.Effective,
) {
	var list []kmsg.CreateTopicsResponseTopicConfig
	var listed topicconfig.Overrides
	for i := range topics {
		if Code(topics[i].ErrorCode) != codeNone {
			continue
		}
		if list == nil || !slices.Equal(overrides[i], listed) {
			listed = overrides[i]
			entries := topicConfigEntries(listed, cluster)
			list = make([]kmsg.CreateTopicsResponseTopicConfig, len(entries))
			for j := range entries {
				e, rc := &entries[j], &list[j]
				rc.Default()
				rc.Name, rc.Value, rc.Source = e.name, &e.value, int8(e.source)
			}
		}
		topics[i].Configs = list
	}
}

const duplicateTopic = "duplicate topic in the request"

func createdTopic(name string, code Code, text string) kmsg.CreateTopicsResponseTopic {
	r := kmsg.NewCreateTopicsResponseTopic()
	r.Topic, r.ErrorCode = name, int16(code)
	r.NumPartitions, r.ReplicationFactor = -1, -1
	if text != "" {
		r.ErrorMessage = kmsg.StringPtr(text)
	}
	return r
}

// createRequested checks one topic of the request and creates it. It also returns the topic's own settings.
func (s *Server) createRequested(
	sc *host.Scope, by *access.Client, want *kmsg.CreateTopicsRequestTopic, validateOnly bool,
) (kmsg.CreateTopicsResponseTopic, topicconfig.Overrides) {
	wish := admin.TopicSpec{Name: want.Topic, AwaitDeletion: true, ReplicationFactor: int32(want.ReplicationFactor)}
	code, text := s.checkCreate(want, &wish)
	if code != codeNone {
		return createdTopic(want.Topic, code, text), nil
	}
	r := createdTopic(want.Topic, codeNone, "")
	if validateOnly {
		if code, text := describeError(s.Admin.CheckTopic(sc, &wish)); code != codeNone {
			return createdTopic(want.Topic, code, text), nil
		}
		r.TopicID = [16]byte(s.Member.NewID()) // as in Kafka, an id that no topic will have
	} else {
		t, err := by.Admin().CreateTopic(sc, &wish)
		if code, text := describeError(err); code != codeNone {
			return createdTopic(want.Topic, code, text), nil
		}
		r.TopicID = t.ID
	}
	r.NumPartitions, r.ReplicationFactor = wish.Partitions, int16(s.Admin.ReplicationFactor(&wish, topicDefaults(s)))
	return r, admin.TopicOverrides(want.Topic, wish.Configs)
}

// checkCreate completes spec from a requested topic, with errors in Kafka's order. The text explains an error code.
func (s *Server) checkCreate(want *kmsg.CreateTopicsRequestTopic, spec *admin.TopicSpec) (Code, string) {
	if err := s.Admin.CheckNewName(want.Topic); err != nil {
		return describeError(err)
	}
	for _, cfg := range want.Configs {
		if cfg.Value == nil {
			return codeInvalidConfig, fmt.Sprintf("setting %.100q has a null value; omit it to get the default", cfg.Name)
		}
		spec.Configs = append(spec.Configs, metadata.Config{Key: cfg.Name, Value: *cfg.Value})
	}
	if _, err := admin.CheckConfigs(spec.Configs); err != nil {
		return describeError(err)
	}
	spec.Partitions = want.NumPartitions
	switch assigned := len(want.ReplicaAssignment); {
	case assigned > 0 && (want.NumPartitions != -1 || want.ReplicationFactor != -1):
		return codeInvalidRequest, "with replica assignments, the partition count and the replication factor must be -1"
	case assigned > 0:
		spec.Partitions = int32(assigned)
		if spec.Assignment = assignmentOf(want.ReplicaAssignment); spec.Assignment == nil {
			return codeInvalidReplicaAssignment, fmt.Sprintf("assign each of the partitions 0 to %d once", assigned-1)
		}
	case want.ReplicationFactor != -1 && want.ReplicationFactor < 1:
		return codeInvalidReplicationFactor, "the replication factor must be at least 1, or -1"
	case want.NumPartitions == -1:
		spec.Partitions = admin.DefaultPartitions
	}
	return codeNone, ""
}

// autoCreateTopics creates the unknown topics of a Metadata request that its sender may create.
func autoCreateTopics(sc *host.Scope, sender permissions, topics []kmsg.MetadataRequestTopic) admin.AutoCreated {
	var names []string
	for _, t := range topics {
		if t.Topic == nil || sender.s.Topics.Live(*t.Topic) != nil {
			continue
		}
		if sender.may(acl.Describe, acl.Topic, *t.Topic) && mayCreate(sender, *t.Topic) {
			names = append(names, *t.Topic)
		}
	}
	if len(names) == 0 {
		return nil
	}
	return sender.client.Admin().AutoCreate(sc, names)
}

func mayCreate(sender permissions, topic string) bool {
	return sender.mayOnCluster(acl.Create) || sender.may(acl.Create, acl.Topic, topic)
}

// assignmentOf orders replica lists by partition. It returns nil unless the partitions are consecutive from 0.
func assignmentOf(lists []kmsg.CreateTopicsRequestTopicReplicaAssignment) admin.Assignment {
	slices.SortFunc(lists, func(a, b kmsg.CreateTopicsRequestTopicReplicaAssignment) int {
		return cmp.Compare(a.Partition, b.Partition)
	})
	assignment := make(admin.Assignment, len(lists))
	for i, list := range lists {
		if int(list.Partition) != i {
			return nil
		}
		assignment[i] = list.Replicas
	}
	return assignment
}
