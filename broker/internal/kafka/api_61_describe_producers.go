package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/partition"
	"github.com/weirmq/weir/host"
)

// describedProducersMax bounds the producers in one response. The partition that crosses it is still listed in full.
const describedProducersMax = 1 << 20

var errTooManyProducers = replica.Explain(replica.ErrPolicy,
	"the response would list too many producers; describe fewer partitions at a time")

// DescribeProducers (key 61), v0.
//
// Behavior: the producers that each partition's leader remembers, with the first offset of an open transaction. A
// repeated partition is described once.
func handleDescribeProducers(s *Server, sc *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.DescribeProducersRequest)
	resp := req.ResponseKind().(*kmsg.DescribeProducersResponse)
	seen, room := map[partitionRef]bool{}, describedProducersMax
	for _, rt := range req.Topics {
		s.wake(rt.Topic, rt.Partitions)
	}
	for _, rt := range req.Topics {
		out := kmsg.DescribeProducersResponseTopic{Topic: rt.Topic}
		for _, n := range rt.Partitions {
			ref := partitionRef{rt.Topic, n}
			if seen[ref] {
				continue
			}
			seen[ref] = true
			p, err := buildReserved(c, func() kmsg.DescribeProducersResponseTopicPartition {
				if room <= 0 {
					return describedProducers(n, nil, errTooManyProducers)
				}
				list, err := s.producersOf(sc, ref, c.received.Add(replica.ArrivalWait))
				return describedProducers(n, list, err)
			})
			if err != nil {
				return reply{}, err
			}
			room -= len(p.ActiveProducers)
			out.Partitions = append(out.Partitions, p)
		}
		resp.Topics = append(resp.Topics, out)
	}
	return encode(c, resp), nil
}

// producerLister is a replica.Machine that can describe its producers.
type producerLister interface {
	Producers() ([]partition.Producer, error)
}

func (s *Server) producersOf(sc *host.Scope, ref partitionRef, until host.Time) ([]partition.Producer, error) {
	if err := admin.CheckTopicName(ref.topic); err != nil {
		return nil, replica.Explain(admin.ErrTopicName, err.Error())
	}
	machine, err := s.machineOf(sc, ref, until)
	if lister, ok := machine.(producerLister); ok {
		return lister.Producers()
	}
	return nil, err
}

// machineOf returns the replica.Machine (the state) of a partition that is open here, even if its topic is internal.
func (s *Server) machineOf(sc *host.Scope, ref partitionRef, until host.Time) (replica.Machine, error) {
	t, err := s.lookup(ref.topic, [16]byte{}, false)
	if err != nil {
		return nil, err
	}
	if t.Coordinator && t.Has(ref.partition) {
		if r := t.Partitions[ref.partition].Replica; r != nil && r.IsOpen() {
			return r.Machine, nil
		}
		return nil, replica.ErrNotLeader
	}
	p, err := s.Topics.AwaitAwake(sc, t, ref.partition, until)
	if err != nil {
		return nil, err
	}
	return p, nil
}

func describedProducers(n int32, list []partition.Producer, err error) kmsg.DescribeProducersResponseTopicPartition {
	code, text := describeError(err)
	out := kmsg.DescribeProducersResponseTopicPartition{Partition: n, ErrorCode: int16(code)}
	if text != "" {
		out.ErrorMessage = &text
	}
	for _, p := range list {
		out.ActiveProducers = append(out.ActiveProducers, kmsg.DescribeProducersResponseTopicPartitionActiveProducer{
			ProducerID: p.ID, ProducerEpoch: int32(p.Epoch), LastSequence: p.LastSequence, LastTimestamp: p.LastTimestamp,
			CoordinatorEpoch: p.CoordinatorEpoch, CurrentTxnStartOffset: p.TxnFirst,
		})
	}
	return out
}
