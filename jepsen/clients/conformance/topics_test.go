//go:build integration && kafka

package conformance

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func newTopic(name string, partitions int32, settings ...string) kmsg.CreateTopicsRequestTopic {
	t := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: partitions, ReplicationFactor: 1}
	for i := 0; i < len(settings); i += 2 {
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: settings[i], Value: &settings[i+1]})
	}
	return t
}

func assignedTopic(name string, first int32, replicas ...[]int32) kmsg.CreateTopicsRequestTopic {
	t := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1}
	for i, list := range replicas {
		t.ReplicaAssignment = append(t.ReplicaAssignment,
			kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: first + int32(i), Replicas: list})
	}
	return t
}

func createTopics(topics ...kmsg.CreateTopicsRequestTopic) *kmsg.CreateTopicsRequest {
	return &kmsg.CreateTopicsRequest{Topics: topics, TimeoutMillis: 60000}
}

func createTopicsCases(r *run) {
	p := r.prefix
	r.ask("valid", createTopics(newTopic(p+"a.b", 2, "retention.ms", "5000"), newTopic(p+"default", -1),
		assignedTopic(p+"assigned", 0, []int32{1}, []int32{1})))
	r.ask("created", metadata(p+"a.b", p+"default", p+"assigned"))
	null, both, factor := newTopic(p+"null", 1), assignedTopic(p+"both", 0, []int32{1}), newTopic(p+"factor", 0)
	null.Configs = []kmsg.CreateTopicsRequestTopicConfig{{Name: "retention.ms"}}
	both.NumPartitions, factor.ReplicationFactor = 1, 0
	twice := assignedTopic(p+"twice", 0, []int32{1}, []int32{1})
	twice.ReplicaAssignment[1].Partition = 0
	for _, validateOnly := range []bool{true, false} {
		req := createTopics(null, both, factor, twice,
			newTopic(p+"a.b", 1), newTopic(p+"a_b", 1), newTopic(p+"repeated", 1), newTopic(p+"repeated", 2),
			newTopic("", 1), newTopic(".", 1), newTopic("a b", 1), newTopic(strings.Repeat("x", 250), 1),
			newTopic("__cluster_metadata", 1), newTopic(p+"zero", 0), newTopic(p+"negative", -2),
			newTopic(p+"unknown", 0, "no.such.setting", "1"), newTopic(p+"value", 1, "retention.ms", "soon"),
			assignedTopic(p+"gap", 1, []int32{1}), assignedTopic(p+"empty", 0, []int32{}),
			assignedTopic(p+"stranger", 0, []int32{1, 7}), assignedTopic(p+"same", 0, []int32{1, 1}))
		req.ValidateOnly = validateOnly
		r.ask("invalid", req)
	}
	validate := func(name string, t kmsg.CreateTopicsRequestTopic) {
		req := createTopics(t)
		req.ValidateOnly = true
		r.ask(name, req)
	}
	validate("validate only", newTopic(p+"dry", 3))
	r.ask("not created", metadata(p+"dry"))
	validate("too many partitions", newTopic(p+"huge", 10001))
	replicated := newTopic(p+"replicated", 1)
	replicated.ReplicationFactor = 3
	validate("replication factor 3", replicated)
	r.ask("no topics", createTopics())
}

func deleteTopics(names ...string) *kmsg.DeleteTopicsRequest {
	req := &kmsg.DeleteTopicsRequest{TopicNames: names, TimeoutMillis: 60000}
	for _, name := range names {
		req.Topics = append(req.Topics, kmsg.DeleteTopicsRequestTopic{Topic: &name})
	}
	return req
}

func deleteTopicsCases(r *run) {
	a, b := r.topic("a", 1), r.topic("b", 1)
	r.ask("by name", deleteTopics(a, b, b, "missing", "a b"))
	r.ask("again", deleteTopics(a))
	if r.version >= 6 {
		for _, c := range []struct {
			name   string
			topics []kmsg.DeleteTopicsRequestTopic
		}{
			{"neither name nor id", []kmsg.DeleteTopicsRequestTopic{{}}},
			{"name and id", []kmsg.DeleteTopicsRequestTopic{{Topic: &b, TopicID: topicID(b)}}},
			{"repeated id", []kmsg.DeleteTopicsRequestTopic{{TopicID: topicID(b)}, {TopicID: topicID(b)}}},
			{"once by name, once by id", []kmsg.DeleteTopicsRequestTopic{{Topic: &b}, {TopicID: topicID(b)}}},
			{"unknown id", []kmsg.DeleteTopicsRequestTopic{{TopicID: topicID("missing")}}},
			{"by id", []kmsg.DeleteTopicsRequestTopic{{TopicID: topicID(b)}}},
		} {
			r.ask(c.name, &kmsg.DeleteTopicsRequest{Topics: c.topics, TimeoutMillis: 60000})
		}
	}
	r.ask("deleted", metadata(a, b))
}

func createPartitions(topic string, count int32, replicas ...[]int32) *kmsg.CreatePartitionsRequest {
	t := kmsg.CreatePartitionsRequestTopic{Topic: topic, Count: count}
	for _, list := range replicas {
		t.Assignment = append(t.Assignment, kmsg.CreatePartitionsRequestTopicAssignment{Replicas: list})
	}
	return &kmsg.CreatePartitionsRequest{Topics: []kmsg.CreatePartitionsRequestTopic{t}, TimeoutMillis: 60000}
}

func createPartitionsCases(r *run) {
	t := r.topic("t", 2)
	r.ask("valid", createPartitions(t, 3))
	r.ask("same count", createPartitions(t, 3))
	r.ask("lower count", createPartitions(t, 1))
	r.ask("unknown topic", createPartitions("missing", 2))
	r.ask("assigned", createPartitions(t, 4, []int32{1}))
	r.ask("too few lists", createPartitions(t, 6, []int32{1}))
	r.ask("unknown broker", createPartitions(t, 5, []int32{7}))
	r.ask("empty list", createPartitions(t, 5, []int32{}))
	req := createPartitions(t, 5)
	req.ValidateOnly = true
	r.ask("validate only", req)
	req.Topics[0].Assignment = []kmsg.CreatePartitionsRequestTopicAssignment{}
	r.ask("no lists", req)
	req = createPartitions(t, 5)
	req.Topics = append(req.Topics, req.Topics[0])
	r.ask("repeated", req)
	r.ask("grown", metadata(t))
}

func metadata(topics ...string) *kmsg.MetadataRequest {
	req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}
	for _, name := range topics {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	return req
}

func metadataCases(r *run) {
	t := r.topic("t", 2)
	r.ask("repeated", metadata(t, t))
	r.ask("invalid name", metadata("a b", ""))
	r.ask("no topics", metadata())
	r.ask("all topics", &kmsg.MetadataRequest{})
	req := metadata(t, "a b")
	if r.version >= 4 {
		req = metadata(t, "a b", "missing")
	}
	req.IncludeClusterAuthorizedOperations, req.IncludeTopicAuthorizedOperations = true, true
	r.ask("operations", req)
	if r.version >= 10 {
		req.Topics = []kmsg.MetadataRequestTopic{{TopicID: topicID(t)}}
		r.ask("by id", req)
		req.Topics = []kmsg.MetadataRequestTopic{{TopicID: topicID("missing")}}
		r.ask("unknown id", req)
	}
	if r.version >= 12 { // the Java client sends an empty name with an id
		req.Topics = []kmsg.MetadataRequestTopic{{Topic: new(""), TopicID: topicID(t)}}
		r.ask("by id with an empty name", req)
	}
	req = metadata(r.prefix + "auto")
	req.AllowAutoTopicCreation = true
	r.ask("automatic creation", req)
	r.await(func() bool { return r.kafka.ask(r.t, req, 0).(*kmsg.MetadataResponse).Topics[0].ErrorCode == 0 })
	r.ask("created", req)
}

func describeTopicPartitionsCases(r *run) {
	a, b := r.topic("a", 3), r.topic("b", 2)
	describe := func(name string, limit int32, cursor *kmsg.DescribeTopicPartitionsRequestCursor, topics ...string) {
		req := &kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: limit, Cursor: cursor}
		for _, t := range topics {
			req.Topics = append(req.Topics, kmsg.DescribeTopicPartitionsRequestTopic{Topic: t})
		}
		r.ask(name, req)
	}
	type cursor = kmsg.DescribeTopicPartitionsRequestCursor
	describe("some", 2000, nil, b, a, a, "missing", "a b")
	for limit := range int32(7) {
		describe("first page", limit-1, nil, a, b)
		describe("later page", 2, &cursor{Topic: a, Partition: limit - 1}, a, b)
	}
	describe("second topic", 2000, &cursor{Topic: b, Partition: 1}, a, b)
	describe("cursor outside the request", 2000, &cursor{Topic: b}, a)
	describe("all from a cursor", 4, &cursor{Topic: a, Partition: 1})
}
