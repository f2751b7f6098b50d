package kafkaio

import (
	"context"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/kafkaops"
	"github.com/weirmq/weir/cmd/weir/internal/migrate/copier/rules"
)

// Writer is a Reader that can also change its cluster.
type Writer struct{ *Reader }

// Payload is a partition's part of a Produce request.
type Payload struct {
	Route
	Content kmsg.ProduceRequestTopicPartition
}

// orderedProduce tells when the client has begun to write it, after which no other request can overtake it.
type orderedProduce struct {
	*kmsg.ProduceRequest
	writing func()
}

func (orderedProduce) MaxVersion() int16 { return lastVersionWithNames }

func (p orderedProduce) AppendTo(dst []byte) []byte {
	p.writing()
	return p.ProduceRequest.AppendTo(dst)
}

// Produce sends one request to each leader, and never repeats it. It returns once they are on their way, so that
// successive calls are pipelined in order. The channel then delivers the base offsets.
func (w Writer) Produce(ctx context.Context, payloads []Payload) <-chan Results[int64] {
	var unsent sync.WaitGroup
	for leader := range byLeader(payloads) {
		if leader >= 0 {
			unsent.Add(1)
		}
	}
	ask := func(leader *kgo.Broker, share []Payload, out Results[int64]) error {
		req := orderedProduce{produceRequest(share), sync.OnceFunc(unsent.Done)}
		defer req.writing() // the request may fail before it is written
		resp, err := leader.Request(ctx, req)
		if err != nil {
			return err
		}
		for _, t := range resp.(*kmsg.ProduceResponse).Topics {
			for _, p := range t.Partitions {
				err := kafkaops.ResponseError(p.ErrorCode, p.ErrorMessage)
				out[Partition{t.Topic, p.Partition}] = Result[int64]{p.BaseOffset, err}
			}
		}
		return nil
	}
	done := make(chan Results[int64], 1)
	go func() { done <- askLeaders(w.Reader, "append", payloads, ask) }()
	unsent.Wait()
	return done
}

func produceRequest(payloads []Payload) *kmsg.ProduceRequest {
	req := kmsg.NewPtrProduceRequest()
	req.Acks = -1
	req.TimeoutMillis = int32(transferTimeout.Milliseconds())
	for _, group := range byTopic(payloads) {
		topic := kmsg.ProduceRequestTopic{Topic: group[0].Topic}
		for _, payload := range group {
			topic.Partitions = append(topic.Partitions, payload.Content)
		}
		req.Topics = append(req.Topics, topic)
	}
	return req
}

// NewProducer allocates the id of an idempotent producer.
func (w Writer) NewProducer(ctx context.Context) (rules.Producer, error) {
	resp, err := kmsg.NewPtrInitProducerIDRequest().RequestWith(ctx, w.client)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return rules.Producer{}, w.failed("get a producer id", err)
	}
	return rules.Producer{ID: resp.ProducerID, Epoch: resp.ProducerEpoch}, nil
}

// Trim raises log start offsets, and returns the new ones.
func (w Writer) Trim(ctx context.Context, starts []At) Results[int64] {
	return askLeaders(w.Reader, "move the log start", starts, func(to *kgo.Broker, share []At, out Results[int64]) error {
		req := kmsg.NewPtrDeleteRecordsRequest()
		req.TimeoutMillis = int32(transferTimeout.Milliseconds())
		for _, group := range byTopic(share) {
			topic := kmsg.DeleteRecordsRequestTopic{Topic: group[0].Topic}
			for _, at := range group {
				topic.Partitions = append(topic.Partitions,
					kmsg.DeleteRecordsRequestTopicPartition{Partition: at.Index, Offset: at.Offset})
			}
			req.Topics = append(req.Topics, topic)
		}
		resp, err := req.RequestWith(ctx, to)
		if err != nil {
			return err
		}
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				out[Partition{t.Topic, p.Partition}] = Result[int64]{p.LowWatermark, kerr.ErrorForCode(p.ErrorCode)}
			}
		}
		return nil
	})
}
