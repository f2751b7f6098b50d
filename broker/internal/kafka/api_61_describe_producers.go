package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/partition"
	"github.com/weirmq/weir/internal/host"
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
	pending := s.awaitProducerSources(sc, req, c.received.Add(replica.ArrivalWait))
	room := describedProducersMax
	for _, rt := range req.Topics {
		out := kmsg.DescribeProducersResponseTopic{Topic: rt.Topic}
		for _, n := range rt.Partitions {
			ref := partitionRef{rt.Topic, n}
			source, isPending := pending[ref]
			if !isPending {
				continue
			}
			delete(pending, ref)
			p, err := buildReserved(c, func() kmsg.DescribeProducersResponseTopicPartition {
				if room <= 0 {
					return describedProducers(n, nil, errTooManyProducers)
				}
				list, err := source.list()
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

// producerSource is a requested partition, or the error that stands for it.
type producerSource struct {
	machine replica.Machine
	err     error
}

func (p producerSource) list() ([]partition.Producer, error) {
	if lister, ok := p.machine.(producerLister); ok {
		return lister.Producers()
	}
	return nil, p.err
}

// awaitProducerSources waits for the requested partitions that are waking or on their way here.
func (s *Server) awaitProducerSources(
	sc *host.Scope, req *kmsg.DescribeProducersRequest, until host.Time,
) map[partitionRef]producerSource {
	for _, rt := range req.Topics {
		s.wake(rt.Topic, rt.Partitions)
	}
	sources := map[partitionRef]producerSource{}
	for _, rt := range req.Topics {
		invalid := admin.CheckTopicName(rt.Topic)
		if invalid != nil {
			invalid = replica.Explain(admin.ErrTopicName, invalid.Error())
		}
		for _, n := range rt.Partitions {
			ref := partitionRef{rt.Topic, n}
			source := producerSource{err: invalid}
			if invalid == nil {
				source.machine, source.err = s.machineOf(sc, ref, until)
			}
			sources[ref] = source
		}
	}
	return sources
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
