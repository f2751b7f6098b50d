package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/internal/host"
)

// OffsetForLeaderEpoch (key 23), v2–4.
//
// Behavior: the end offset of the asked leader epoch, from the epoch history of the log (KIP-101,
// KIP-320); -1 and -1 when the epoch is newer than any or older than the log. Clients compare it with
// their position to see whether the log was cut below them.
func handleOffsetForLeaderEpoch(s *Server, sc *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.OffsetForLeaderEpochRequest)
	resp := req.ResponseKind().(*kmsg.OffsetForLeaderEpochResponse)
	var queries []replica.OffsetQuery
	for _, rt := range req.Topics {
		t, err := s.lookup(rt.Topic, [16]byte{}, false)
		for _, want := range rt.Partitions {
			queries = append(queries, replica.OffsetQuery{
				Topic: t, Err: err, Partition: want.Partition, LeaderEpoch: want.CurrentLeaderEpoch,
				Target: replica.EpochEnd, Epoch: want.LeaderEpoch,
			})
		}
	}
	if err := s.Partitions.FindOffsets(sc, c.received.Add(replica.ArrivalWait), queries); err != nil {
		return reply{}, err
	}
	for _, rt := range req.Topics {
		out := make([]kmsg.OffsetForLeaderEpochResponseTopicPartition, len(rt.Partitions))
		for i, q := range queries[:len(out)] {
			out[i].Partition, out[i].ErrorCode = q.Partition, int16(codeOf(q.Err))
			out[i].LeaderEpoch, out[i].EndOffset = q.Found.LeaderEpoch, q.Found.Offset
		}
		queries = queries[len(out):]
		resp.Topics = append(resp.Topics, kmsg.OffsetForLeaderEpochResponseTopic{Topic: rt.Topic, Partitions: out})
	}
	return encode(c, resp), nil
}
