package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/delivery"
	"github.com/weirmq/weir/broker/internal/share"
	"github.com/weirmq/weir/internal/host"
)

// ShareAcknowledge (key 79), v1–2.
//
// Behavior: applies each partition's acknowledgements as a whole, and responds when they are durable. A record that the
// member does not hold is INVALID_RECORD_STATE. Session epoch -1 closes the session and releases the remaining records.
//
// Version notes: v2 renews locks (KIP-1222).
func handleShareAcknowledge(s *Server, sc *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.ShareAcknowledgeRequest)
	resp := req.ResponseKind().(*kmsg.ShareAcknowledgeResponse)
	var m *share.Session
	err := share.ErrSessionEpoch // only ShareFetch opens a session
	if req.ShareSessionEpoch != share.OpenEpoch {
		m, err = s.shareSession(c, req.GroupID, req.MemberID, share.SessionRequest{Epoch: req.ShareSessionEpoch})
	}
	if err != nil {
		resp.ErrorCode, resp.ErrorMessage = shareError(err)
		return encode(c, resp), nil
	}
	acks := shareAcks{renews: req.IsRenewAck}
	var keys []delivery.Key
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			key := delivery.Key{Topic: t.TopicID, Partition: p.Partition}
			keys = append(keys, key)
			for _, b := range p.AcknowledgementBatches {
				acks.add(key, b.FirstOffset, b.LastOffset, b.AcknowledgeTypes)
			}
		}
	}
	acks.authorize(permissionsOf(s, c))
	m.Acknowledge(sc, acks.list)
	if req.ShareSessionEpoch == share.CloseEpoch {
		m.Close()
	}
	keys = once(keys, func(key *delivery.Key) delivery.Key { return *key })
	parts := make([]kmsg.ShareAcknowledgeResponseTopicPartition, len(keys))
	for i, key := range keys {
		if at, found := acks.index[key]; found {
			parts[i].ErrorCode, parts[i].ErrorMessage = shareError(acks.list[at].Err)
		}
	}
	hints, endpoints := s.shareLeaders(c, keys, func(i int) int16 { return parts[i].ErrorCode })
	groupByTopic(keys, func(topic, i int) {
		if topic == len(resp.Topics) {
			resp.Topics = append(resp.Topics, kmsg.ShareAcknowledgeResponseTopic{TopicID: keys[i].Topic})
		}
		parts[i].Partition = keys[i].Partition
		parts[i].CurrentLeader.LeaderID, parts[i].CurrentLeader.LeaderEpoch = hints[i].fields()
		resp.Topics[topic].Partitions = append(resp.Topics[topic].Partitions, parts[i])
	})
	for _, n := range endpoints {
		resp.NodeEndpoints = append(resp.NodeEndpoints,
			kmsg.ShareAcknowledgeResponseNodeEndpoint{NodeID: n.ID, Host: n.Host, Port: n.Port, Rack: n.Rack})
	}
	resp.AcquisitionLockTimeoutMillis = int32(m.LockDuration().Milliseconds())
	return encode(c, resp), nil
}
