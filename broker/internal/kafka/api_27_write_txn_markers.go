package kafka

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/partition"
	"github.com/weirmq/weir/internal/host"
)

// markersTimeout bounds a WriteTxnMarkers request, which has no timeout of its own.
const markersTimeout = 20 * time.Second

// WriteTxnMarkers (key 27), v1–2.
//
// Behavior: an operator's abort of whatever transaction a producer has open on a partition, as kafka-transactions abort
// sends it. The response waits until the markers are durable. Coordinators do not use this API, so a commit is
// INVALID_REQUEST.
func handleWriteTxnMarkers(s *Server, sc *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.WriteTxnMarkersRequest)
	resp := req.ResponseKind().(*kmsg.WriteTxnMarkersResponse)
	for _, rm := range req.Markers {
		for _, rt := range rm.Topics {
			s.wake(rt.Topic, rt.Partitions)
		}
	}
	for _, rm := range req.Markers {
		m := partition.Marker{
			ProducerID: rm.ProducerID, ProducerEpoch: rm.ProducerEpoch, CoordinatorEpoch: rm.CoordinatorEpoch,
			Ordinal: partition.OperatorOrdinal,
		}
		out := kmsg.WriteTxnMarkersResponseMarker{ProducerID: rm.ProducerID}
		for _, rt := range rm.Topics {
			topic := kmsg.WriteTxnMarkersResponseMarkerTopic{Topic: rt.Topic}
			for _, n := range rt.Partitions {
				code := codeInvalidRequest
				if !rm.Committed && m.ProducerID >= 0 && m.ProducerEpoch >= 0 {
					err := s.abortTransaction(sc, c.received, partitionRef{rt.Topic, n}, m)
					detail := fmt.Sprintf("partition %d, producer %d, epoch %d", n, m.ProducerID, m.ProducerEpoch)
					c.identity.LogChange(access.Change{Action: "AbortTransaction", Name: rt.Topic, Detail: detail}, err)
					code = codeOf(err)
				}
				topic.Partitions = append(topic.Partitions,
					kmsg.WriteTxnMarkersResponseMarkerTopicPartition{Partition: n, ErrorCode: int16(code)})
			}
			out.Topics = append(out.Topics, topic)
		}
		resp.Markers = append(resp.Markers, out)
	}
	return encode(c, resp), nil
}

// abortTransaction writes one marker and waits for it.
func (s *Server) abortTransaction(sc *host.Scope, received host.Time, ref partitionRef, m partition.Marker) error {
	if t := s.Topics.Live(ref.topic); t != nil && t.BrokerOnly() {
		return replica.ErrInternalTopic
	}
	machine, err := s.machineOf(sc, ref, received.Add(replica.ArrivalWait))
	if err != nil {
		return err
	}
	participant, ok := machine.(replica.Participant)
	if !ok {
		return replica.ErrInternalTopic
	}
	until := received.Add(markersTimeout)
	if s.h.Now() >= until {
		return replica.ErrTimeout
	}
	var done host.Future[error]
	done.Init(s.h)
	participant.WriteMarker(sc, until, m, func(err error) { done.Complete(err, nil) })
	outcome, err := done.Wait(sc, until)
	if err != nil {
		return replica.ErrTimeout
	}
	return outcome
}
