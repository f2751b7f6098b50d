package forward

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/internal/callsite"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/longtimer"
)

const (
	// batchBytesMax ends a batch, unless its first record alone is larger.
	batchBytesMax = 2 << 20
	// batchOverhead and recordOverhead bound what the format adds to a batch, and to each record and header.
	batchOverhead  = 61
	recordOverhead = 32
	// outboxIdle is how long the producer state of an unused partition is kept at least.
	outboxIdle = 5 * time.Minute
)

// Window returns how much of a broker's request memory one connection may fill with messages that are not stored yet. A
// write to the object WAL takes up to 130 ms, so the smallest window allows 60 MB/s. A window above the largest would
// only delay the other publishers of its partitions.
func Window(requestMemory int64) int {
	const smallest, largest, part = 8 << 20, 32 << 20, 8
	return int(min(max(requestMemory/part, smallest), largest))
}

var errBehindFailure = replica.Explain(ErrUnavailable, "an earlier message could not be stored")

// Publication is records for one partition, which are stored in order, and after those that were published earlier.
type Publication struct {
	Site callsite.Site
	To   Partition
	// Records belong to the Forwarder until Done. A Timestamp of 0 becomes the current time.
	Records []batch.Record
	// Chain, unless nil, links the publications of one client.
	Chain *Chain
	// Linger is how long the records may wait for more to share their batch. A later publication for the partition
	// cannot extend the wait, and ends it if its own Linger is 0.
	Linger time.Duration
	// Done receives the outcome of each record, once, in order and within twice Timeout. A nil error means that the
	// record is durable. It must not block, but may publish.
	Done func(i int, offset int64, err error)
}

// Chain keeps a client's records from overtaking one that it will send again. Once a record of the chain has failed
// for a reason other than its own content, all that are not yet sent fail with ErrUnavailable. The zero value is ready.
type Chain struct{ broken atomic.Bool }

// Break fails the records of the chain that are not yet sent.
func (c *Chain) Break() { c.broken.Store(true) }

// Publish queues records and returns at once. A record that the topic refuses fails alone.
func (f *Forwarder) Publish(p *Publication) { f.publisher.enqueue(p) }

// Published is the outcome of one record.
type Published struct {
	Offset int64
	Err    error
}

// PublishAndWait is Publish for a caller that waits. If sc ends first, the outcomes are unknown and the Forwarder may
// still be using the records.
func (f *Forwarder) PublishAndWait(
	sc *host.Scope, site callsite.Site, to Partition, records ...batch.Record,
) []Published {
	if len(records) == 0 {
		return nil
	}
	results := make([]Published, len(records))
	var done host.Future[struct{}]
	done.Init(f.h)
	ended := func(i int, offset int64, err error) {
		results[i] = Published{offset, err}
		if i == len(results)-1 {
			done.Complete(struct{}{}, nil)
		}
	}
	f.Publish(&Publication{Site: site, To: to, Records: records, Chain: &Chain{}, Done: ended})
	if _, err := done.Wait(sc, 0); err != nil {
		unknown := replica.Explain(replica.ErrUnknownOutcome, "stopped waiting for the partition's leader")
		return slices.Repeat([]Published{{-1, unknown}}, len(records))
	}
	return results
}

// publisher is this broker's idempotent producer, which the clients of all forwarded protocols share. It keeps one
// outbox for each partition in use, and the producer id and epoch with which an outbox starts.
//
// An outbox always starts at sequence 0, so it must start with an epoch that its partition has not seen; otherwise its
// first batch could pass for a duplicate. So the publisher moves on to a new epoch whenever it drops an idle outbox, or
// an outbox gives up the current epoch. Any task may call enqueue.
type publisher struct {
	f        *Forwarder
	ids      session.ProducerIDs
	builders *sync.Pool // of *batch.Builder; by value it would keep a stopped broker alive

	mu       host.Mutex // guards the fields below, and those of every outbox
	outboxes map[Partition]*outbox
	sweepAt  host.Time
	// current is what the next outbox starts with. No partition has seen it from an outbox that is gone.
	current producer
}

// producer is a producer id with its epoch. The zero value is none.
type producer struct {
	id    int64
	epoch int16
	valid bool
}

// entry is one record of a publication.
type entry struct {
	*Publication
	index int
	until host.Time // when it fails without being sent
}

func (e entry) record() *batch.Record { return &e.Records[e.index] }

func (e entry) size() int {
	r := e.record()
	n := recordOverhead + len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		n += recordOverhead + len(h.Key) + len(h.Value)
	}
	return n
}

func (e entry) fail(err error) {
	if e.Chain != nil && !isRefusal(err) {
		e.Chain.broken.Store(true)
	}
	e.Done(e.index, -1, err)
}

// isRefusal reports whether the topic refused a batch for the content of its records.
func isRefusal(err error) bool {
	return errors.Is(err, batch.ErrTooLarge) || errors.Is(err, replica.ErrInvalidRecords)
}

func (p *publisher) init(f *Forwarder) {
	p.f, p.outboxes = f, map[Partition]*outbox{}
	p.builders = &sync.Pool{}
	p.ids.Init(f.deps.Member)
	p.mu.Init(f.h)
}

func (p *publisher) enqueue(pub *Publication) {
	h := p.f.h
	now := h.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sweep(h, now)
	o := p.outboxes[pub.To]
	if o == nil {
		o = &outbox{p: p, to: pub.To}
		o.changed.Init(h, &p.mu)
		p.outboxes[pub.To] = o
	}
	o.usedAt = now
	if until := now.Add(pub.Linger); len(o.waiting) == 0 || until < o.lingerUntil {
		o.lingerUntil = until
		o.changed.Signal()
	}
	for i := range pub.Records {
		o.waiting = append(o.waiting, entry{pub, i, now.Add(Timeout)})
	}
	if !o.running {
		o.running = true
		h.Go(p.f.deps.Supervisor.Root, "broker.forward.publish", o.run)
	}
}

// sweep drops idle outboxes. p.mu is held.
func (p *publisher) sweep(h host.Clock, now host.Time) {
	if now < p.sweepAt {
		return
	}
	p.sweepAt = longtimer.OutboxIdle.Deadline(h, outboxIdle)
	before := len(p.outboxes)
	for to, o := range p.outboxes {
		if !o.running && longtimer.OutboxIdle.Passed(h, now.Sub(o.usedAt), outboxIdle) {
			delete(p.outboxes, to)
		}
	}
	if len(p.outboxes) < before { // their successors start at sequence 0 again
		p.retire()
	}
}

// retire moves on to an epoch that no partition has seen. p.mu is held.
func (p *publisher) retire() {
	p.current.epoch++
	if p.current.epoch == math.MaxInt16 {
		p.current = producer{}
	}
}

// abandoned returns why the entry must not be sent any more, or nil if it may be.
func (e entry) abandoned(now host.Time) error {
	switch {
	case e.Chain != nil && e.Chain.broken.Load():
		return errBehindFailure
	case now >= e.until:
		return replica.Explain(ErrUnavailable, fmt.Sprintf("waited %v for the partition's leader", Timeout))
	}
	return nil
}

func (p *publisher) abandonEpoch(o *outbox) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.current == o.producer {
		p.retire()
	}
	o.producer = producer{}
}

// identify gives an outbox a producer id and epoch, if it has none.
func (p *publisher) identify(sc *host.Scope, o *outbox) error {
	if o.producer.valid || p.adopt(o, producer{}) {
		return nil
	}
	id, err := p.ids.NextIdempotent(sc)
	if err == nil {
		p.adopt(o, producer{id: id, valid: true})
	}
	return err
}

// adopt starts an outbox at sequence 0 with the current producer. If there is no current producer, fresh becomes it.
// adopt reports whether the outbox now has a valid producer.
func (p *publisher) adopt(o *outbox, fresh producer) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.current.valid {
		p.current = fresh
	}
	o.producer, o.sequence = p.current, 0
	return o.producer.valid
}

func (p *publisher) encode(o *outbox, entries []entry) ([]byte, error) {
	w, pooled := p.builders.Get().(*batch.Builder)
	if !pooled {
		w = &batch.Builder{}
	}
	defer p.builders.Put(w)
	w.Start(batch.Options{ProducerID: o.producer.id, ProducerEpoch: o.producer.epoch, BaseSequence: o.sequence})
	now := p.f.h.Wall().UnixMilli()
	for _, e := range entries {
		r := *e.record()
		if r.Timestamp == 0 {
			r.Timestamp = now
		}
		w.Add(r)
	}
	return w.Append(o.to.appendTo(make([]byte, 0, partitionBytes+batchOverhead+w.Bytes())))
}
