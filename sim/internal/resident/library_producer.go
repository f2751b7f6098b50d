package resident

import (
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/internal/host"
)

// batchRecordsMax stands for Java's batch.size of 16 KiB, with records of 1 KiB.
const batchRecordsMax = 16

// libraryProducer batches the application's messages, and sends each batch until it is acknowledged.
type libraryProducer struct {
	*pool
	identity  batch.Options
	initAt    host.Time         // of the next InitProducerId
	queues    [][]*pendingBatch // by topic, oldest first
	sequences []int32           // the next of each topic
}

type pendingBatch struct {
	topic    int
	ids      []int64
	records  []byte // nil until it is first sent
	inFlight bool
	failures int
	dueAt    host.Time // the end of its linger time or its backoff
	epoch    int32     // of the leader that had the last attempt
}

func newLibraryProducer(p *pool) *libraryProducer {
	n := len(p.topics)
	return &libraryProducer{
		pool: p, identity: batch.Plain(), queues: make([][]*pendingBatch, n), sequences: make([]int32, n),
	}
}

// accept is the application's task.
func (p *libraryProducer) accept(sc *host.Scope) {
	for {
		id, err := p.traffic.Next(sc)
		if err != nil {
			return
		}
		topic := p.traffic.TopicOf(id)
		queue := p.queues[topic]
		if n := len(queue); n > 0 && queue[n-1].records == nil && len(queue[n-1].ids) < batchRecordsMax {
			queue[n-1].ids = append(queue[n-1].ids, id)
			continue
		}
		p.queues[topic] = append(queue, &pendingBatch{topic: topic, ids: []int64{id}, dueAt: p.h.Now().Add(linger)})
		p.wake.Unpark()
	}
}

// send sends a broker all that is due, as far as its connection allows.
func (p *libraryProducer) send(to *link) {
	for due := p.due(to.broker); len(due) > 0 && to.canSend(); due = p.due(to.broker) {
		if p.idempotent && p.identity.ProducerID == batch.NoProducer {
			p.initID(to)
			return
		}
		p.produce(to, due)
	}
}

// due returns the batches of the next request to a broker.
func (p *libraryProducer) due(broker int32) (due []*pendingBatch) {
	for topic, queue := range p.queues {
		i := slices.IndexFunc(queue, func(b *pendingBatch) bool { return !b.inFlight })
		if i < 0 || p.leaders[topic].broker != broker {
			continue
		}
		b := queue[i]
		if p.idempotent && b.failures > 0 && i > 0 { // it retries one batch at a time, which keeps their order
			continue
		}
		hasNewLeader := b.failures > 0 && p.leaders[topic].epoch > b.epoch
		if hasNewLeader || p.isDue(b.dueAt) {
			due = append(due, b)
		}
		if p.singleBatches && len(due) > 0 {
			break
		}
	}
	return due
}

func (p *libraryProducer) initID(from *link) {
	if !p.isDue(p.initAt) {
		return
	}
	p.initAt = p.h.Now().Add(p.requestTimeout)
	from.send(&kmsg.InitProducerIDRequest{Version: 1}, func(resp kmsg.Response) {
		p.initAt = p.h.Now().Add(firstRetry)
		if r, ok := resp.(*kmsg.InitProducerIDResponse); ok && r.ErrorCode == 0 {
			p.identity = batch.Options{ProducerID: r.ProducerID, ProducerEpoch: r.ProducerEpoch}
		}
	})
}

func (p *libraryProducer) produce(to *link, batches []*pendingBatch) {
	req := &kmsg.ProduceRequest{
		Version: p.produceVersion, Acks: p.acks, TimeoutMillis: int32(requestTimeout.Milliseconds()),
	}
	for _, b := range batches {
		if b.records == nil {
			b.records = p.encode(b)
		}
		b.inFlight = true
		b.epoch = p.leaders[b.topic].epoch
		req.Topics = append(req.Topics, kmsg.ProduceRequestTopic{
			Topic: p.topics[b.topic], Partitions: []kmsg.ProduceRequestTopicPartition{{Records: b.records}},
		})
	}
	if p.acks != 0 {
		to.send(req, func(resp kmsg.Response) { p.settle(to, batches, resp) })
		return
	}
	to.send(req, nil)
	for _, b := range batches {
		p.confirm(b)
	}
}

func (p *libraryProducer) encode(b *pendingBatch) []byte {
	options := p.identity
	if p.idempotent {
		options.BaseSequence = p.sequences[b.topic]
		p.sequences[b.topic] += int32(len(b.ids))
	}
	var records []batch.Record
	for _, id := range b.ids {
		body := fmt.Append(nil, p.cfg.Protocol.bodyPrefix(), id)
		records = append(records, batch.Record{Value: body, Timestamp: p.h.Wall().UnixMilli()})
	}
	data, _ := batch.Build(options, records...) // it has records, and they are small
	return data
}

// settle takes the response to the batches of a request, or nil if their connection has ended.
func (p *libraryProducer) settle(from *link, batches []*pendingBatch, response kmsg.Response) {
	resp, responded := response.(*kmsg.ProduceResponse)
	if !responded {
		for _, b := range batches {
			p.retry(b, true)
		}
		return
	}
	for _, moved := range resp.Brokers {
		p.locate(moved.NodeID, moved.Host, moved.Port)
	}
	for i, b := range batches {
		result := &resp.Topics[i].Partitions[0]
		switch failure := classify(resp.RequestKind(), result.ErrorCode); {
		case failure == nil:
			p.confirm(b)
		case result.ErrorCode == kerr.OutOfOrderSequenceNumber.Code && b != p.queues[b.topic][0]:
			p.retry(b, false) // an earlier batch has yet to be stored
		default:
			p.redirect(from, b.topic, failure, leadership{result.CurrentLeader.LeaderID, result.CurrentLeader.LeaderEpoch})
			p.retry(b, !errors.Is(failure, ErrRedirected))
		}
	}
}

func (p *libraryProducer) confirm(b *pendingBatch) {
	p.queues[b.topic] = slices.DeleteFunc(p.queues[b.topic], func(x *pendingBatch) bool { return x == b })
	for _, id := range b.ids {
		p.traffic.Confirmed(id)
	}
}

func (p *libraryProducer) retry(b *pendingBatch, mayBeStored bool) {
	b.inFlight = false
	b.dueAt = p.h.Now().Add(doubled(firstRetry, lastRetry, b.failures))
	b.failures++
	if mayBeStored {
		for _, id := range b.ids {
			p.traffic.Unsure(id)
		}
	}
}
