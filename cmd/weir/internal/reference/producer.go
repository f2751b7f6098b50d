package reference

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/check"
)

// The defaults of Java's producer.
const (
	bufferBytes     = 32 * mib        // buffer.memory
	realBatchBytes  = 16 << 10        // batch.size
	maxBlock        = time.Minute     // max.block.ms
	deliveryTimeout = 2 * time.Minute // delivery.timeout.ms
)

// stalledAfter is how long a request may take before its broker counts as stalled. It is several times what a scaled
// record takes to cross a busy link.
const stalledAfter = time.Second

// producer is an idempotent producer with acks=all and Java's defaults. A record waits up to maxBlock for room in the
// buffer, and is then retried until deliveryTimeout.
type producer struct {
	history     *history
	router      *router
	partitioner *partitioner
	index, slot int // among the producers, and among its router's clients
	id          int64
	recordBytes float64
	// singleThreaded says that the application calls send() for a record only when the previous call has returned.
	// Otherwise it does so on time, from as many threads as that takes.
	singleThreaded bool
	tuned          bool          // it has a pipeline to each broker
	capacity       float64       // buffer.memory
	rackAware      bool          // partitioner.rack.aware
	linger         time.Duration // linger.ms

	blocked  []host.Time  // when each record was offered that is not in the buffer yet, oldest first
	returned host.Time    // when a send() last returned
	buffer   []buffered   // oldest first
	admitted int          // records so far
	next     []sequencing // by partition
	turn     int          // for the partitioner
	builder  batch.Builder
}

// buffered is a record in a producer's buffer.
type buffered struct {
	partition        int32
	value            check.Value
	called, admitted host.Time // when send() was called, which is the record's timestamp, and when it returned
	serial           int       // producer.admitted before it
	via              *pipeline // on which it is in flight, if any
}

func newProducer(o *Options, h *history, p *partitioner, index int, id int64) *producer {
	return &producer{
		history: h, partitioner: p, index: index, id: id, singleThreaded: o.SingleThreaded,
		tuned: o.tuned(), linger: o.Linger, rackAware: o.Affinity && !o.Workload.Keyed,
		recordBytes: float64(byteScale(o.ByteScale).recordBytes()), capacity: float64(o.producerBuffer()),
		next: make([]sequencing, o.partitions()), turn: index * o.partitions() / o.producers(),
	}
}

// offer hands the producer a record. The next advance sends it.
func (p *producer) offer(now host.Time) {
	p.history.offered++
	p.blocked = append(p.blocked, now)
}

// advance expires the records that have waited too long, and admits others to the buffer while it has room.
func (p *producer) advance(now host.Time) {
	for len(p.buffer) > 0 && now.Sub(p.buffer[0].admitted) >= deliveryTimeout {
		b := p.buffer[0]
		p.buffer = p.buffer[1:]
		if p.history.expire(b.partition, b.value, now) { // its sequence may or may not be taken, so start anew (KIP-360)
			p.next[b.partition] = sequencing{epoch: p.next[b.partition].epoch + 1}
			p.expireSent(b.partition, now)
		}
	}
	for ; len(p.blocked) > 0; p.blocked = p.blocked[1:] {
		offered, called := p.blocked[0], p.blocked[0]
		if p.singleThreaded {
			called = max(offered, p.returned)
		}
		switch {
		case now.Sub(called) >= maxBlock:
			p.history.reject(offered, now)
		case p.hasRoom(now):
			partition := p.choose(now)
			value := p.history.admit(partition, p.index, offered, now)
			p.buffer = append(p.buffer, buffered{partition, value, called, now, p.admitted, nil})
			p.admitted++
			p.router.notify(p.slot, partition)
		default:
			return
		}
		p.returned = now
	}
}

// expireSent expires the records that were sent behind an expired one. In the next epoch they could be stored twice.
func (p *producer) expireSent(partition int32, now host.Time) {
	for at := p.head(partition); at >= 0; at = p.head(partition) {
		value := p.buffer[at].value
		if p.history.sendOf(partition, value).called == 0 {
			return
		}
		p.history.expire(partition, value, now)
		p.buffer = slices.Delete(p.buffer, at, at+1)
	}
}

// choose returns the partition of the next record. A rack-aware producer leaves its zone only if nothing is led there.
func (p *producer) choose(now host.Time) int32 {
	stalled := func(partition int32) bool { return p.stalled(partition, now) }
	if !p.rackAware || !slices.ContainsFunc(p.router.leaders, p.router.local) {
		return p.partitioner.choose(&p.turn, stalled)
	}
	remote := func(partition int32) bool { return !p.router.local(p.router.leaders[partition]) }
	chosen := p.partitioner.choose(&p.turn, func(partition int32) bool { return remote(partition) || stalled(partition) })
	if remote(chosen) {
		return p.partitioner.choose(&p.turn, remote)
	}
	return chosen
}

// hasRoom reports whether the buffer can take another record. A scaled record holds all its bytes, unless it is the
// first for a broker and on its way there:
//
//   - If the broker responds, it holds none: real records free their memory long before that many have been sent.
//   - If the broker is stalled and records have no keys, it stands for the queues that Java's partitioner would build.
func (p *producer) hasRoom(now host.Time) bool {
	if p.tuned { // links are smoothed, so a record is held for about as long as a real one
		return float64(len(p.buffer)+1)*p.recordBytes <= p.capacity
	}
	var sending, stalled []*route
	var held, queues float64
	responsive := len(p.next) // partitions
	for _, b := range p.buffer {
		rt := p.router.leaders[b.partition]
		switch {
		case !p.partitioner.keyed && slices.Contains(stalled, rt): // its broker's queues are counted already
			continue
		case rt == nil || rt.sent[p.slot] == 0 || slices.Contains(sending, rt):
			held += p.recordBytes
			continue
		case now.Sub(rt.sent[p.slot]) < stalledAfter:
		case p.partitioner.keyed:
			held += p.recordBytes
		default:
			stalled = append(stalled, rt)
			responsive -= len(rt.partitions)
			queues += float64(len(rt.partitions)) * math.Sqrt(float64(p.admitted-b.serial))
		}
		sending = append(sending, rt)
	}
	// That partitioner gives a partition with the longest queue, of q batches, 1/q of the weight of one with none. So
	// when n batches have gone to r others, dq/dn = 1/(r q), and q = sqrt(2 n / r).
	held += queues * math.Sqrt(2*p.recordBytes*realBatchBytes/float64(max(1, responsive)))
	return held+p.recordBytes <= p.capacity
}

// stalled reports whether a partition has no leader, or records queue up for it or its leader.
func (p *producer) stalled(partition int32, now host.Time) bool {
	overdue := func(since host.Time) bool { return since != 0 && now.Sub(since) >= stalledAfter }
	rt, at := p.router.leaders[partition], p.head(partition)
	return rt == nil || overdue(rt.sent[p.slot]) || at >= 0 && overdue(p.buffer[at].admitted)
}

// head returns where a partition's oldest record is in the buffer, or -1.
func (p *producer) head(partition int32) int {
	return slices.IndexFunc(p.buffer, func(b buffered) bool { return b.partition == partition })
}

func (p *producer) ready(partition int32) bool { return p.head(partition) >= 0 }

// batchLimit keeps a request well within its timeout on a saturated link.
func (*producer) batchLimit() int { return 4 }

func (p *producer) request(sc *host.Scope, c *conn, partitions []int32) error {
	batches, sent := make([]kmsg.ProduceRequestTopicPartition, len(partitions)), map[int32]check.Value{}
	for i, partition := range partitions {
		b := p.buffer[p.head(partition)]
		records, err := p.encode(c.h, b, p.next[partition])
		if err != nil {
			return err
		}
		batches[i], sent[partition] = kmsg.ProduceRequestTopicPartition{Partition: partition, Records: records}, b.value
		p.history.sent(partition, b.value, p.next[partition], c.h.Now())
	}
	var resp kmsg.ProduceResponse
	if c.call(sc, produceRequest(batches), &resp) != nil {
		return errRetry
	}
	return p.settle(&resp, sent, c.h.Now())
}

const produceVersion = 12 // by which brokers know a producer of Kafka 4

func produceRequest(batches []kmsg.ProduceRequestTopicPartition) *kmsg.ProduceRequest {
	return &kmsg.ProduceRequest{
		Version: produceVersion, Acks: -1, TimeoutMillis: int32(requestTimeout.Milliseconds() / 2),
		Topics: []kmsg.ProduceRequestTopic{{Topic: topic, Partitions: batches}},
	}
}

// settle applies the response to a request with the given record of each partition.
func (p *producer) settle(resp *kmsg.ProduceResponse, sent map[int32]check.Value, now host.Time) error {
	var retry error
	for _, t := range resp.Topics {
		for _, r := range t.Partitions {
			switch at := p.head(r.Partition); {
			case at < 0 || p.buffer[at].value != sent[r.Partition]: // it has expired, or follows one that must be retried
			case r.ErrorCode == 0:
				p.history.acknowledged(r.Partition, sent[r.Partition], r.BaseOffset, now)
				p.buffer = slices.Delete(p.buffer, at, at+1)
				p.next[r.Partition].sequence++
			case retriable(r.ErrorCode):
				retry = errRetry
			default:
				return fmt.Errorf("produce to partition %d failed with error code %d", r.Partition, r.ErrorCode)
			}
		}
	}
	p.advance(now)
	return retry
}

// encode returns the batch of a record.
func (p *producer) encode(h host.Host, b buffered, as sequencing) ([]byte, error) {
	value := encodeValue(b.value)
	p.builder.Start(batch.Options{ProducerID: p.id, ProducerEpoch: as.epoch, BaseSequence: as.sequence})
	p.builder.Add(batch.Record{Value: value[:], Timestamp: h.Wall().Add(b.called.Sub(h.Now())).UnixMilli()})
	records, err := p.builder.Append(make([]byte, 0, batchBytes))
	if err == nil && len(records) != batchBytes {
		err = fmt.Errorf("built a batch of %d bytes, but the byte scale assumes %d", len(records), batchBytes)
	}
	return records, err
}
