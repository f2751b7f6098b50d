package forward

import (
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/invariant"
	"github.com/weirmq/weir/internal/window"
)

const (
	// flightsMax is how many batches of a producer a partition remembers, and so how many can be retried.
	flightsMax = 5
	// spacingMin is the shortest pause between batches; below it, smaller batches cost more than they gain. latencyMax
	// caps the measured latency, so that an outage does not slow down the batches after it.
	spacingMin, latencyMax = time.Millisecond, 200 * time.Millisecond
)

// outbox sends the records that this broker publishes to one partition, as an idempotent Kafka producer would, so that
// they are stored once and in order across moves and failovers (rule 70).
//
// Publishing tasks add records to waiting. One task, which runs while there are any, cuts them into batches with
// consecutive sequence numbers. Up to flightsMax batches are in flight, each in a task of its own that retries the same
// bytes, which the leader deduplicates. The outbox's task reports the outcomes in order, without holding p.mu.
//
// After a batch has failed, its sequence numbers may or may not be in the log. If the next batch reused them, the
// leader could acknowledge it as a duplicate and never store it. So rewind switches to a new producer epoch, unless the
// leader has definitely refused the batch and no other was in flight.
type outbox struct {
	p  *publisher
	to Partition

	// Guarded by p.mu.
	changed host.Cond
	waiting []entry
	running bool
	usedAt  host.Time
	// lingerUntil is the earliest end of Publication.Linger among the waiting records.
	lingerUntil host.Time

	// Used by the task only.
	producer producer
	sequence int32
	narrowed int           // the most records per batch, after a batch was refused; 0 is no limit
	flights  []*flight     // oldest first
	latency  time.Duration // of the latest batch
}

// spacing is the pause before the next batch. It grows with those in flight: the first batches of a burst then leave
// close together and share one WAL write, and a steady stream is spread so that there is always room for the next
// batch.
func (o *outbox) spacing() time.Duration {
	const last = flightsMax - 1
	n := time.Duration(len(o.flights))
	return max(o.latency/flightsMax*n*n/(last*last), spacingMin)
}

// flight is a batch that has been given its sequence numbers and whose outcome has not been reported yet.
type flight struct {
	entries  []entry
	sequence int32
	sentAt   host.Time
	cancel   func()
	stored   *atomic.Bool // the batch is durable; the next batch's Request.previous

	// Guarded by publisher.mu.
	ended bool
	base  int64
	err   error
}

func (o *outbox) run(sc *host.Scope) {
	deps := &o.p.f.deps
	for {
		maxBytes, depth := batchBytesMax, 1
		if t := deps.Topics.ByID(o.to.Topic); t != nil {
			maxBytes = min(maxBytes, t.Config().MaxBatchBytes)
		}
		if len(o.flights) > 0 && o.narrowed == 0 {
			depth = flightsMax
		}
		switch o.await(depth) {
		case sendNext:
			o.launch(sc, maxBytes)
		case completeFirst:
			o.complete()
		default:
			return
		}
	}
}

// step is what the task of an outbox does next.
type step uint8

const (
	endTask step = iota
	sendNext
	completeFirst
)

// await blocks until the oldest batch has ended or the next may be sent, and says which. depth is how many may be in
// flight. If no work is left, it marks the outbox as idle and returns endTask.
func (o *outbox) await(depth int) step {
	p := o.p
	p.mu.Lock()
	defer p.mu.Unlock()
	if !invariant.Holds(o.running && p.outboxes[o.to] == o, invariant.PublishOrder) {
		invariant.Fail(invariant.PublishOrder, "a task sends for partition %v, whose outbox is idle or replaced", o.to)
	}
	for len(o.flights) > 0 || len(o.waiting) > 0 {
		if len(o.flights) > 0 && o.flights[0].ended {
			return completeFirst
		}
		now := p.f.h.Now()
		sendAt, planned := o.nextSend(now, depth)
		if planned && now >= sendAt {
			return sendNext
		}
		// It needs no scope, because the flights end with theirs, and lingering is brief.
		if err := o.changed.Wait(nil, sendAt); err != nil && !errors.Is(err, host.ErrTimeout) {
			return endTask
		}
	}
	o.waiting, o.running = nil, false // so that an idle outbox keeps no records alive
	return endTask
}

// nextSend returns when the next batch may leave. planned is false if that takes more than time. p.mu is held.
func (o *outbox) nextSend(now host.Time, depth int) (at host.Time, planned bool) {
	if len(o.flights) == 0 {
		return o.lingerUntil, true
	}
	stuck := now.Sub(o.flights[0].sentAt) >= attemptTimeout // a batch behind it would share its unknown outcome
	if stuck || len(o.flights) >= depth || len(o.waiting) == 0 || o.waiting[0].abandoned(now) != nil {
		return 0, false
	}
	return max(o.flights[len(o.flights)-1].sentAt.Add(o.spacing()), o.lingerUntil), true
}

// take removes the entries of the next batch from waiting. If the first entry must not be sent any more, it returns the
// reason, and removes that entry alone. While batches are in flight it removes nothing in that case, because outcomes
// are reported in order.
func (o *outbox) take(maxBytes int) (taken []entry, abandoned error) {
	o.p.mu.Lock()
	defer o.p.mu.Unlock()
	now := o.p.f.h.Now()
	abandoned = o.waiting[0].abandoned(now)
	if abandoned != nil && len(o.flights) > 0 {
		return nil, abandoned
	}
	n := 1
	for size := batchOverhead + o.waiting[0].size(); abandoned == nil && n < len(o.waiting) && n != o.narrowed; n++ {
		size += o.waiting[n].size()
		if size > maxBytes || o.waiting[n].abandoned(now) != nil {
			break
		}
	}
	taken, o.waiting = o.waiting[:n:n], o.waiting[n:]
	return taken, abandoned
}

func failAll(entries []entry, err error) {
	for _, e := range entries {
		e.fail(err)
	}
}

// launch sends the next batch from a task of its own.
func (o *outbox) launch(sc *host.Scope, maxBytes int) {
	f := o.p.f
	entries, err := o.take(maxBytes)
	if err != nil {
		failAll(entries, err)
		return
	}
	r := Request{Site: entries[0].Site, To: o.to, Endpoint: f.appends}
	if n := len(o.flights); n > 0 {
		r.previous = o.flights[n-1].stored
	}
	sc, cancel := sc.Child(f.h.Now().Add(Timeout))
	next := &flight{entries: entries, sentAt: f.h.Now(), cancel: cancel, stored: &atomic.Bool{}}
	o.flights = append(o.flights, next)
	r.Body, err = o.encode(sc, entries)
	next.sequence = o.sequence
	o.sequence = batch.AddSequence(o.sequence, int32(len(entries)))
	if err != nil {
		o.end(next, -1, err)
		return
	}
	f.h.Go(sc, "broker.forward.batch", func(sc *host.Scope) {
		window.Enter(f.h, window.ForwardSequenced)
		base, err := f.send(sc, r)
		o.end(next, base, err)
	})
}

func (o *outbox) encode(sc *host.Scope, entries []entry) ([]byte, error) {
	if err := o.p.identify(sc, o); err != nil {
		return nil, replica.Explain(ErrUnavailable, "waiting for controller quorum: "+err.Error())
	}
	if !invariant.Holds(len(o.flights) <= flightsMax && o.producer.epoch >= 0, invariant.PublishOrder) {
		invariant.Fail(invariant.PublishOrder, "%d batches are in flight from producer %+v", len(o.flights), o.producer)
	}
	request, err := o.p.encode(o, entries)
	if err != nil {
		return nil, replica.Explain(batch.ErrTooLarge, err.Error())
	}
	return request, nil
}

func (o *outbox) end(f *flight, base int64, err error) {
	f.stored.Store(err == nil)
	o.p.mu.Lock()
	defer o.p.mu.Unlock()
	f.ended, f.base, f.err = true, base, err
	o.changed.Signal()
}

// complete reports the outcome of the oldest flight, which has ended.
func (o *outbox) complete() {
	first := o.flights[0]
	first.cancel()
	o.flights = slices.Delete(o.flights, 0, 1)
	if first.err != nil {
		o.rewind(first)
		return
	}
	o.latency = min(o.p.f.h.Now().Sub(first.sentAt), latencyMax)
	// After a success the limit doubles, or is lifted if the batch did not reach it.
	if len(first.entries) < o.narrowed {
		o.narrowed = 0
	}
	o.narrowed *= 2
	for i, e := range first.entries {
		e.Done(e.index, first.base+int64(i), nil)
	}
}

// rewind handles a failed batch and cancels the batches after it, which can be in the log only if the failed one is. If
// its outcome is unknown, so is theirs. Otherwise their records are queued again.
func (o *outbox) rewind(failed *flight) {
	var later []entry
	for _, f := range o.flights {
		f.cancel()
		later = append(later, f.entries...)
	}
	o.flights = nil
	refused, n := isRefusal(failed.err), len(failed.entries)
	if refused && len(later) == 0 {
		o.sequence = failed.sequence
	} else {
		// A batch may be in the log or on its way. With its sequence, the next one could pass for its duplicate.
		o.p.abandonEpoch(o)
	}
	if refused { // halve the batches to find the record at fault, so that it fails no other client's records
		o.narrowed = max(1, n/2)
	}
	switch {
	case errors.Is(failed.err, replica.ErrUnknownOutcome):
		failAll(append(failed.entries, later...), failed.err)
	case refused && n > 1:
		o.putBack(append(failed.entries, later...))
	default:
		failAll(failed.entries, failed.err)
		o.putBack(later)
	}
}

func (o *outbox) putBack(entries []entry) {
	o.p.mu.Lock()
	defer o.p.mu.Unlock()
	o.waiting = slices.Insert(o.waiting, 0, entries...)
}
