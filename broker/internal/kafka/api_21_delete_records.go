package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/internal/host"
)

// DeleteRecords (key 21), v0–2.
//
// Behavior: raises each log start offset to the given offset, or to the high watermark for -1, and responds with the
// new log start offset once the controllers have stored it. Records that are only in the WAL are uploaded first. After
// REQUEST_TIMED_OUT or NOT_LEADER_OR_FOLLOWER a part of the deletion, or all of it, may have taken effect.
func handleDeleteRecords(s *Server, sc *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.DeleteRecordsRequest)
	resp := req.ResponseKind().(*kmsg.DeleteRecordsResponse)
	sc, cancel := s.within(sc, req.TimeoutMillis)
	defer cancel()
	var deletions []admin.RecordDeletion
	for _, rt := range req.Topics {
		for _, p := range rt.Partitions {
			deletions = append(deletions, admin.RecordDeletion{Topic: rt.Topic, Partition: p.Partition, Offset: p.Offset})
		}
	}
	c.identity.Admin().DeleteRecords(sc, deletions, c.received.Add(replica.ArrivalWait))
	for _, rt := range req.Topics {
		out := make([]kmsg.DeleteRecordsResponseTopicPartition, len(rt.Partitions))
		for i, d := range deletions[:len(out)] {
			out[i].Partition, out[i].LowWatermark = d.Partition, d.LogStart
			out[i].ErrorCode = int16(codeOf(d.Err))
		}
		deletions = deletions[len(out):]
		resp.Topics = append(resp.Topics, kmsg.DeleteRecordsResponseTopic{Topic: rt.Topic, Partitions: out})
	}
	return encode(c, resp), nil
}
