package kafka

import (
	"cmp"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/streamsgroup"
)

// This file converts between the messages of KIP-1071 and package streamsgroup.

// convertAll returns nil only for nil, which is a null list on the wire.
func convertAll[From, To any](list []From, convert func(From) To) []To {
	if list == nil {
		return nil
	}
	converted := make([]To, len(list))
	for i, x := range list {
		converted[i] = convert(x)
	}
	return converted
}

// streamsHeartbeat converts everything but the topology.
func streamsHeartbeat(c *call, req *kmsg.StreamsGroupHeartbeatRequest) *streamsgroup.Heartbeat {
	tasks := func(t kmsg.TaskIDs) streamsgroup.Tasks {
		return streamsgroup.Tasks{Subtopology: t.SubtopologyID, Partitions: t.Partitions}
	}
	offset := func(o kmsg.TaskOffset) streamsgroup.TaskOffset {
		return streamsgroup.TaskOffset{Subtopology: o.SubtopologyID, Partition: o.Partition, Offset: o.Offset}
	}
	h := &streamsgroup.Heartbeat{
		MemberID: req.MemberID, Epoch: req.MemberEpoch, InstanceID: deref(req.InstanceID),
		Rack:      memberRack(c, req.RackID, req.MemberEpoch),
		ProcessID: deref(req.ProcessID), ClientID: c.clientID, ClientHost: "/" + hostOf(c.conn.nc.Peer().Addr),
		RebalanceTimeout: time.Duration(req.RebalanceTimeoutMillis) * time.Millisecond,
		EndpointEpoch:    req.EndpointInformationEpoch, Shutdown: req.ShutdownApplication,
		Offsets: convertAll(req.TaskOffsets, offset), EndOffsets: convertAll(req.TaskEndOffsets, offset),
		Tags: convertAll(req.ClientTags, func(tag kmsg.StreamsGroupHeartbeatRequestClientTag) streamsgroup.KeyValue {
			return streamsgroup.KeyValue{Key: tag.Key, Value: tag.Value}
		}),
	}
	if e := req.UserEndpoint; e != nil {
		h.Endpoint = streamsgroup.Endpoint{Host: e.Host, Port: e.Port}
	}
	if req.ActiveTasks != nil {
		h.Owned = &streamsgroup.Assignment{
			Active:  convertAll(req.ActiveTasks, tasks),
			Standby: convertAll(slices.Concat(req.StandbyTasks, req.WarmupTasks), tasks),
		}
	}
	return h
}

func subtopologyOf(s kmsg.StreamsGroupHeartbeatRequestTopologySubtopology) streamsgroup.Subtopology {
	out := streamsgroup.Subtopology{
		ID: s.SubtopologyID, Sources: s.SourceTopics, Sinks: s.RepartitionSinkTopics,
		Repartitions: convertAll(s.RepartitionSourceTopics, internalTopicOf),
		Changelogs:   convertAll(s.StateChangelogTopics, internalTopicOf),
	}
	for _, c := range s.CopartitionGroups {
		out.Copartitions = append(out.Copartitions,
			streamsgroup.Copartition{Sources: c.SourceTopics, Repartitions: c.RepartitionSourceTopics})
	}
	return out
}

func internalTopicOf(t kmsg.TopicInfo) streamsgroup.InternalTopic {
	out := streamsgroup.InternalTopic{Name: t.Topic, Partitions: t.NumPartitions, ReplicationFactor: t.ReplicationFactor}
	for _, c := range t.Configs {
		out.Configs = append(out.Configs, streamsgroup.KeyValue{Key: c.Key, Value: c.Value})
	}
	return out
}

func wireInternalTopic(t streamsgroup.InternalTopic) kmsg.TopicInfo {
	out := kmsg.TopicInfo{Topic: t.Name, NumPartitions: t.Partitions, ReplicationFactor: t.ReplicationFactor}
	for _, c := range t.Configs {
		out.Configs = append(out.Configs, kmsg.TopicInfoConfig{Key: c.Key, Value: c.Value})
	}
	return out
}

func creatableTopic(t streamsgroup.InternalTopic) *kmsg.CreateTopicsRequestTopic {
	out := &kmsg.CreateTopicsRequestTopic{
		Topic: t.Name, NumPartitions: t.Partitions, ReplicationFactor: cmp.Or(t.ReplicationFactor, -1),
	}
	for _, c := range t.Configs {
		out.Configs = append(out.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: c.Key, Value: &c.Value})
	}
	return out
}

// wireTasks never returns nil, which would mean "unchanged".
func wireTasks(list []streamsgroup.Tasks) []kmsg.TaskIDs {
	out := make([]kmsg.TaskIDs, len(list))
	for i, t := range list {
		out[i] = kmsg.TaskIDs{SubtopologyID: t.Subtopology, Partitions: t.Partitions}
	}
	return out
}

func wireAssignment(a streamsgroup.Assignment) kmsg.StreamsAssignment {
	return kmsg.StreamsAssignment{ActiveTasks: wireTasks(a.Active), StandbyTasks: wireTasks(a.Standby)}
}

func wireTaskOffset(o streamsgroup.TaskOffset) kmsg.TaskOffset {
	return kmsg.TaskOffset{SubtopologyID: o.Subtopology, Partition: o.Partition, Offset: o.Offset}
}

func wireEndpoint(e streamsgroup.EndpointPartitions) (out kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpoint) {
	out.UserEndpoint = kmsg.Endpoint{Host: e.Endpoint.Host, Port: e.Endpoint.Port}
	for _, t := range e.Active {
		out.ActivePartitions = append(out.ActivePartitions,
			kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpointActivePartition{Topic: t.Topic, Partitions: t.Partitions})
	}
	for _, t := range e.Standby {
		out.StandbyPartitions = append(out.StandbyPartitions,
			kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpointStandbyPartition{Topic: t.Topic, Partitions: t.Partitions})
	}
	return out
}
