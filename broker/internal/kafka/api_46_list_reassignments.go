package kafka

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/internal/host"
)

// ListPartitionReassignments (key 46), v0.
//
// Behavior: the moves that have begun and are not over, of the partitions asked for or, with null, of all. A move
// adds the replicas that Metadata will report under the next leader, and removes those that it no longer will.
func handleListReassignments(s *Server, sc *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.ListPartitionReassignmentsRequest)
	resp := req.ResponseKind().(*kmsg.ListPartitionReassignmentsResponse)
	sc, cancel := s.within(sc, req.TimeoutMillis)
	defer cancel()
	if s.Admin.CatchUp(sc) != nil { // whoever began a move through another broker must find it
		resp.ErrorCode = int16(codeRequestTimedOut)
		return encode(c, resp), nil
	}
	sets := replicaSetsFor(s, c, s.brokersFor(c))
	moves, err := buildReserved(c, s.Admin.Moves)
	if err != nil {
		return reply{}, err
	}
	if err := c.reserve(len(moves) * entryBytes); err != nil {
		return reply{}, err
	}
	for _, m := range moves {
		topic := s.Topics.ByID(m.Topic)
		if topic == nil || !topic.Has(m.Partition) || !asksFor(req.Topics, m.TopicName, m.Partition) {
			continue
		}
		if n := len(resp.Topics); n == 0 || resp.Topics[n-1].Topic != m.TopicName {
			t := kmsg.NewListPartitionReassignmentsResponseTopic()
			t.Topic = m.TopicName
			resp.Topics = append(resp.Topics, t)
		}
		t := &resp.Topics[len(resp.Topics)-1]
		p := kmsg.NewListPartitionReassignmentsResponseTopicPartition()
		before := sets.of(topic, m.Partition, m.From)
		after := before[1:]
		if !m.Nobody {
			after = sets.of(topic, m.Partition, m.To)
		}
		p.Partition, p.AddingReplicas, p.RemovingReplicas = m.Partition, without(after, before), without(before, after)
		p.Replicas = slices.Concat(before, p.AddingReplicas)
		t.Partitions = append(t.Partitions, p)
	}
	return encode(c, resp), nil
}

// without returns the brokers of list that other lacks.
func without(list, other []int32) []int32 {
	return slices.DeleteFunc(slices.Clone(list), func(id int32) bool { return slices.Contains(other, id) })
}

// asksFor reports whether a partition is among those asked for; null asks for all.
func asksFor(topics []kmsg.ListPartitionReassignmentsRequestTopic, name string, n int32) bool {
	if topics == nil {
		return true
	}
	return slices.ContainsFunc(topics, func(t kmsg.ListPartitionReassignmentsRequestTopic) bool {
		return t.Topic == name && slices.Contains(t.Partitions, n)
	})
}
