package kafka

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/host"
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
	refusal := codeNone
	if s.Admin.CatchUp(sc) != nil {
		refusal = codeRequestTimedOut
	} else if !s.Member.HasStorageLevel() {
		s.h.Log().Warn(session.NeedsUpgrade("DeleteRecords")) // the response has no field for a message
		refusal = codeUnsupportedVersion
	}
	var deletions []replica.RecordDeletion
	for _, rt := range req.Topics {
		t, err := s.lookup(rt.Topic, [16]byte{}, false)
		if err == nil && t.BrokerOnly() {
			err = replica.ErrInternalTopic
		}
		for _, want := range rt.Partitions {
			d := replica.RecordDeletion{Offset: want.Offset, LogStart: -1, Err: err}
			if err == nil && refusal == codeNone {
				d.Partition, d.Err = s.Topics.Await(sc, t, want.Partition, c.received.Add(replica.ArrivalWait))
			}
			deletions = append(deletions, d)
		}
	}
	if refusal == codeNone {
		s.Partitions.DeleteRecords(sc, deletions)
	}
	for _, rt := range req.Topics {
		out := make([]kmsg.DeleteRecordsResponseTopicPartition, len(rt.Partitions))
		for i, d := range deletions[:len(out)] {
			out[i].Partition, out[i].LowWatermark = rt.Partitions[i].Partition, d.LogStart
			out[i].ErrorCode = int16(cmp.Or(refusal, codeOf(d.Err)))
		}
		deletions = deletions[len(out):]
		resp.Topics = append(resp.Topics, kmsg.DeleteRecordsResponseTopic{Topic: rt.Topic, Partitions: out})
	}
	return encode(c, resp), nil
}
