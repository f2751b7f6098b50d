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
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/invariant"
	"github.com/weirmq/weir/internal/window"
)

const (
	// batchBytesMax ends a batch, unless its first record alone is larger.
	batchBytesMax = 1 << 20
	// batchOverhead and recordOverhead bound what the format adds to a batch, and to each record and header.
	batchOverhead  = 61
	recordOverhead = 32
	// outboxIdle is how long the producer state of an unused partition is kept at least.
	outboxIdle = 5 * time.Minute
)

var errBehindFailure = replica.Explain(ErrUnavailable, "an earlier message could not be stored")

// Publication is records for one partition, which are stored in order, and after those that were published earlier.
type Publication struct {
	To Partition
	// Records belong to the Forwarder until Done. A Timestamp of 0 becomes the current time.
	Records []batch.Record
	// Chain, unless nil, links the publications of one client.
	Chain *Chain
	// Done receives the outcome of each record, once, in order and within twice Timeout. A nil error means that the
	// record is durable. It must not block, but may publish.
	Done func(i int, offset int64, err error)
}

// Chain keeps a client's records from overtaking one that it will send again. Once a record of the chain has failed
// for a reason other than its own content, all that are not yet sent fail with ErrUnavailable. The zero value is ready.
type Chain struct{ broken atomic.Bool }

// Break fails the records of the chain that are not yet sent.
func (c *Chain) Break() { c.broken.Store(true) }

// Publish queues records and returns at once. Records that arrive while a partition has a batch in flight form its
// next batch. One that the topic refuses fails alone.
func (f *Forwarder) Publish(p *Publication) { f.publisher.enqueue(p) }

// Published is the outcome of one record.
type Published struct {
	Offset int64
	Err    error
}

// PublishAndWait is Publish for a caller that waits. If sc ends first, the outcomes are unknown and the Forwarder may
// still be using the records.
func (f *Forwarder) PublishAndWait(sc *host.Scope, to Partition, records ...batch.Record) []Published {
	if len(records) == 0 {
		return nil
	}
	results := make([]Published, len(records))
	var done host.Future[struct{}]
	done.Init(f.h)
	f.Publish(&Publication{To: to, Records: records, Chain: &Chain{}, Done: func(i int, offset int64, err error) {
		results[i] = Published{offset, err}
		if i == len(results)-1 {
			done.Complete(struct{}{}, nil)
		}
	}})
	if _, err := done.Wait(sc, 0); err != nil {
		unknown := replica.Explain(replica.ErrUnknownOutcome, "stopped waiting for the partition's leader")
		return slices.Repeat([]Published{{-1, unknown}}, len(records))
	}
	return results
}

// publisher is this broker's idempotent producer.
type publisher struct {
	f        *Forwarder
	ids      session.ProducerIDs
	builders sync.Pool // of *batch.Builder

	mu       host.Mutex // guards the fields below, and waiting, running and usedAt of every outbox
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

// outbox is the records on their way to one partition. A task runs while there are any.
type outbox struct {
	to      Partition
	waiting []entry
	running bool
	usedAt  host.Time

	// Used by the task only.
	producer producer
	sequence int32
	narrowed int // records per batch since one was refused; 0 is no limit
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
	p.ids.Init(f.deps.Member)
	p.mu.Init(f.h)
}

func (p *publisher) enqueue(pub *Publication) {
	h := p.f.h
	now := h.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sweep(now)
	o := p.outboxes[pub.To]
	if o == nil {
		o = &outbox{to: pub.To}
		p.outboxes[pub.To] = o
	}
	o.usedAt = now
	for i := range pub.Records {
		o.waiting = append(o.waiting, entry{pub, i, now.Add(Timeout)})
	}
	if !o.running {
		o.running = true
		h.Go(p.f.deps.Supervisor.Root, "broker.forward.publish", func(sc *host.Scope) { p.run(sc, o) })
	}
}

// sweep drops idle outboxes. p.mu is held.
func (p *publisher) sweep(now host.Time) {
	if now < p.sweepAt {
		return
	}
	p.sweepAt = now.Add(outboxIdle)
	before := len(p.outboxes)
	for to, o := range p.outboxes {
		if !o.running && now.Sub(o.usedAt) >= outboxIdle {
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

func (p *publisher) run(sc *host.Scope, o *outbox) {
	for {
		waiting := p.take(o)
		if len(waiting) == 0 {
			return
		}
		for len(waiting) > 0 {
			waiting = p.sendFirst(sc, o, waiting)
		}
	}
}

// take removes the entries of the next batch. If there are none, the task must end.
func (p *publisher) take(o *outbox) []entry {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !invariant.Holds(o.running && p.outboxes[o.to] == o, invariant.PublishOrder) {
		invariant.Fail(invariant.PublishOrder, "a task sends for partition %v, whose outbox is idle or replaced", o.to)
	}
	n := fitting(o.waiting, batchBytesMax)
	taken := o.waiting[:n:n]
	o.waiting = o.waiting[n:]
	if len(o.waiting) == 0 {
		o.waiting = nil // so that an idle outbox keeps no records alive
	}
	o.running = n > 0
	return taken
}

// fitting returns how many entries make a batch of at most limit bytes, and at least one if there is any.
func fitting(entries []entry, limit int) int {
	size := batchOverhead
	for i, e := range entries {
		size += e.size()
		if size > limit && i > 0 {
			return i
		}
	}
	return len(entries)
}

// sendFirst completes at least the first of entries, and returns the rest.
func (p *publisher) sendFirst(sc *host.Scope, o *outbox, entries []entry) []entry {
	now := p.f.h.Now()
	if err := entries[0].abandoned(now); err != nil {
		entries[0].fail(err)
		return entries[1:]
	}
	n := len(entries)
	if t := p.f.deps.Topics.ByID(o.to.Topic); t != nil {
		n = fitting(entries, t.Config().MaxBatchBytes)
	}
	// The first is not checked again: another task may have broken its chain since, which would leave an empty batch.
	if i := slices.IndexFunc(entries[1:n], func(e entry) bool { return e.abandoned(now) != nil }); i >= 0 {
		n = 1 + i
	}
	if o.narrowed > 0 {
		n = min(n, o.narrowed)
	}
	base, err := p.send(sc, o, entries[:n])
	for n > 1 && isRefusal(err) { // find the record that is at fault, so that it fails no other client's
		n /= 2
		base, err = p.send(sc, o, entries[:n])
	}
	switch { // so that a run of refused records costs one call each
	case isRefusal(err):
		o.narrowed = 1
	case n == len(entries):
		o.narrowed = 0
	default:
		o.narrowed *= 2
	}
	for i, e := range entries[:n] {
		if err != nil {
			e.fail(err)
		} else {
			e.Done(e.index, base+int64(i), nil)
		}
	}
	return entries[n:]
}

// abandoned returns why the entry must not be sent any more.
func (e entry) abandoned(now host.Time) error {
	switch {
	case e.Chain != nil && e.Chain.broken.Load():
		return errBehindFailure
	case now >= e.until:
		return replica.Explain(ErrUnavailable, fmt.Sprintf("waited %v for the partition's leader", Timeout))
	}
	return nil
}

// send appends entries as one batch.
func (p *publisher) send(sc *host.Scope, o *outbox, entries []entry) (int64, error) {
	sc, cancel := sc.Child(p.f.h.Now().Add(Timeout))
	defer cancel()
	if err := p.identify(sc, o); err != nil {
		return -1, replica.Explain(ErrUnavailable, "waiting for controller quorum: "+err.Error())
	}
	if !invariant.Holds(len(entries) > 0 && o.producer.valid && o.producer.epoch >= 0, invariant.PublishOrder) {
		invariant.Fail(invariant.PublishOrder, "a batch of %d records from producer %+v", len(entries), o.producer)
	}
	request, err := p.encode(o, entries)
	if err != nil {
		return -1, replica.Explain(batch.ErrTooLarge, err.Error())
	}
	window.Enter(p.f.h, window.ForwardSequenced)
	base, err := p.f.send(sc, p.f.appends, o.to, request)
	switch {
	case err == nil:
		o.sequence = batch.AddSequence(o.sequence, int32(len(entries)))
	case !isRefusal(err):
		// The batch may be in the log or on its way. With its sequence, the next one could pass for its duplicate.
		p.abandonEpoch(o)
	}
	return base, err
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
	id, err := p.ids.Next(sc)
	if err == nil {
		p.adopt(o, producer{id: id, valid: true})
	}
	return err
}

// adopt starts an outbox with the current producer, which becomes fresh if there is none. It reports whether that is
// valid.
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
