package consumer

import (
	"bytes"
	"cmp"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/messaging/queueing/cluster"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/invariant"
	"github.com/weirmq/weir/internal/window"
)

// Leases keeps timed leases alive for a client that holds its messages for as long as it is connected. A front end
// gives it deliveries and acknowledgements. It renews each lease well before that ends, so a slow consumer keeps its
// message, and the messages of a dead broker return after RenewedLease. It has a task for each partition with work,
// which sends acknowledgements in batches. It is safe for concurrent use.
type Leases struct {
	// AgeMax, unless 0, is for how long a delivery is renewed. Set it before the first Hold.
	AgeMax  time.Duration
	cluster *cluster.Client
	queues  Queues

	mu         host.Mutex // guards the fields below, and those of every partitionLeases
	settled    host.Cond
	partitions map[leasesKey]*partitionLeases
	opened     uint64 // how many partitionLeases it has made
	failure    error  // the latest error of an acknowledgement; see Flush
}

// leasesKey includes the partition, so that a partition without a leader holds up no other.
type leasesKey struct {
	queue     queuedef.Queue
	partition int32
}

// partitionLeases is the leases of one partition. Its task has one call in flight, so a renewal never overtakes a
// release and hides the message again.
type partitionLeases struct {
	leasesKey
	number       uint64 // in order of creation
	wake         host.Cond
	held         map[queuedef.Receipt]host.Time // the leases to renew, and since when each is held
	acks         []queuedef.Ack
	queued, done int // how many acknowledgements were added, and how many have their outcome
	renewals     int // counts the beginnings and ends of renewals, so it is odd during one
}

// NewLeases returns Leases that hold nothing.
func (m *Manager) NewLeases() *Leases {
	l := &Leases{cluster: m.cluster, queues: m.queues, partitions: map[leasesKey]*partitionLeases{}}
	l.mu.Init(m.cluster.Host)
	l.settled.Init(m.cluster.Host, &l.mu)
	return l
}

// leasesOf returns the leases of a partition, and starts their task if there are none yet. l.mu is held.
func (l *Leases) leasesOf(q queuedef.Queue, partition int32) *partitionLeases {
	key := leasesKey{q, partition}
	p := l.partitions[key]
	if p == nil {
		l.opened++
		p = &partitionLeases{leasesKey: key, number: l.opened, held: map[queuedef.Receipt]host.Time{}}
		p.wake.Init(l.cluster.Host, &l.mu)
		l.partitions[key] = p
		l.cluster.Go("broker.queue.leases", func(sc *host.Scope) { l.run(sc, p) })
	}
	return p
}

func (l *Leases) sortedPartitions() []*partitionLeases {
	return slices.SortedFunc(maps.Values(l.partitions),
		func(a, b *partitionLeases) int { return cmp.Compare(a.number, b.number) })
}

// Hold renews deliveries that were just received with RenewedLease, until they are settled here or elsewhere.
func (l *Leases) Hold(q queuedef.Queue, deliveries []queuedef.Delivery) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := range deliveries {
		l.leasesOf(q, deliveries[i].Partition).held[deliveries[i].Receipt] = l.cluster.Now()
	}
}

// Settle stops renewing deliveries, and applies their acknowledgements in the background.
func (l *Leases) Settle(q queuedef.Queue, acks ...queuedef.Ack) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := range acks {
		l.leasesOf(q, acks[i].Partition).add(acks[i : i+1])
	}
}

func (p *partitionLeases) add(acks []queuedef.Ack) {
	for _, a := range acks {
		delete(p.held, a.Receipt)
	}
	p.acks = append(p.acks, acks...)
	p.queued += len(acks)
	p.wake.Signal()
}

// ReleaseAll settles every delivery that is held, so that others can receive it.
func (l *Leases) ReleaseAll() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, p := range l.sortedPartitions() {
		p.add(p.hideAll(0))
	}
}

// Release is ReleaseAll for one queue.
func (l *Leases) Release(q queuedef.Queue) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, p := range l.sortedPartitions() {
		if p.queue == q {
			p.add(p.hideAll(0))
		}
	}
}

// Forget stops renewing deliveries that the caller will settle itself. For an Ack that neither accepts nor rejects, it
// also waits for a renewal in flight, which could otherwise arrive later and hide the message again. A renewal cannot
// undo an acceptance or a rejection.
func (l *Leases) Forget(sc *host.Scope, q queuedef.Queue, acks ...queuedef.Ack) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, a := range acks {
		p := l.partitions[leasesKey{q, a.Partition}]
		if p == nil {
			continue
		}
		delete(p.held, a.Receipt)
		for current := p.renewals; !a.Accept && !a.Reject && current%2 == 1 && p.renewals == current; {
			if err := l.settled.Wait(sc, 0); err != nil {
				return err
			}
		}
	}
	return nil
}

// Abandon stops renewing every delivery, so that its lease runs out.
func (l *Leases) Abandon() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, p := range l.sortedPartitions() {
		clear(p.held)
		p.wake.Signal()
	}
}

// hideAll returns an acknowledgement for each held message that ends its lease after d. They are in the order of the
// log, so that released messages come back in that order.
func (p *partitionLeases) hideAll(d time.Duration) (acks []queuedef.Ack) {
	for _, r := range slices.SortedFunc(maps.Keys(p.held), compareReceipts) {
		acks = append(acks, queuedef.Ack{Receipt: r, Hide: d})
	}
	return acks
}

func compareReceipts(a, b queuedef.Receipt) int {
	return cmp.Or(cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.Offset, b.Offset), cmp.Compare(a.Count, b.Count),
		bytes.Compare(a.Topic[:], b.Topic[:]))
}

// Flush waits until the acknowledgements so far have their outcomes. If one may not be durable, so that its message may
// be delivered again, this Flush and every later one fail. It is no failure if the queue is gone, or if another
// consumer has the message by now. Nor is a failed Ack.Return, because its lease simply runs out.
func (l *Leases) Flush(sc *host.Scope) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, p := range l.sortedPartitions() {
		for queued := p.queued; p.done < queued; {
			if err := l.settled.Wait(sc, 0); err != nil {
				return err
			}
		}
	}
	return l.failure
}

func (l *Leases) run(sc *host.Scope, p *partitionLeases) {
	for renewAt := l.cluster.Now().Add(queuedef.RenewEvery); ; {
		acks, renewals, more := l.next(sc, p, renewAt)
		if !more {
			return
		}
		if len(renewals) > 0 {
			renewAt = l.cluster.Now().Add(queuedef.RenewEvery)
		}
		for chunk := range slices.Chunk(renewals, queuedef.BatchMax) {
			l.send(sc, p, chunk, true)
		}
		if len(renewals) > 0 {
			l.endRenewal(p)
		}
		if len(acks) > 0 {
			l.send(sc, p, acks, false)
		}
	}
}

// next waits until there are acknowledgements to send, or until renewAt. If p has no work left, next removes it and
// reports false, which ends its task.
func (l *Leases) next(
	sc *host.Scope, p *partitionLeases, renewAt host.Time,
) (acks, renewals []queuedef.Ack, more bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !invariant.Holds(p.renewals%2 == 0 && p.done+len(p.acks) == p.queued, invariant.QueueCallOrder) {
		invariant.Fail(invariant.QueueCallOrder, "between calls: renewal step %d, %d acknowledgements done and %d left of %d",
			p.renewals, p.done, len(p.acks), p.queued)
	}
	for len(p.acks) == 0 && len(p.held) > 0 && l.cluster.Now() < renewAt && sc.Err() == nil {
		_ = p.wake.Wait(sc, renewAt) // the loop tests every reason
	}
	if len(p.acks) == 0 && (len(p.held) == 0 || sc.Err() != nil) {
		delete(l.partitions, p.leasesKey)
		return nil, nil, false
	}
	if l.cluster.Now() >= renewAt {
		renewals = l.beginRenewal(p)
	}
	size := min(len(p.acks), queuedef.BatchMax)
	// A call with an Ack.Return cannot be repeated, so returns and other acknowledgements go in separate calls.
	if i := slices.IndexFunc(p.acks[:size], func(a queuedef.Ack) bool { return a.Return != p.acks[0].Return }); i >= 0 {
		size = i
	}
	acks = p.acks[:size]
	p.acks = p.acks[size:]
	return acks, renewals, true
}

// beginRenewal returns the acknowledgements that renew the held messages. Unless there are none, the caller must call
// endRenewal after sending them. l.mu is held.
func (l *Leases) beginRenewal(p *partitionLeases) []queuedef.Ack {
	now := l.cluster.Now()
	for r, since := range p.held {
		if l.AgeMax > 0 && now.Sub(since) > l.AgeMax {
			delete(p.held, r)
		}
	}
	if len(p.held) > 0 {
		p.renewals++
	}
	return p.hideAll(queuedef.RenewedLease)
}

func (l *Leases) endRenewal(p *partitionLeases) {
	l.mu.Lock()
	defer l.mu.Unlock()
	p.renewals++
	l.settled.Broadcast()
}

func (l *Leases) send(sc *host.Scope, p *partitionLeases, acks []queuedef.Ack, renewal bool) {
	window.Enter(l.cluster.Host, window.QueueSettling)
	errs, err := l.queues.Settle(sc, p.queue, acks)
	if err != nil {
		errs = slices.Repeat([]error{err}, len(acks))
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for i, err := range errs {
		switch {
		case err == nil:
		case errors.Is(err, queuedef.ErrNotFound), errors.Is(err, queuedef.ErrReceipt),
			errors.Is(err, queuedef.ErrNotInFlight):
			delete(p.held, acks[i].Receipt)
		case !renewal && !acks[i].Return:
			l.failure = err
		}
	}
	if !renewal {
		p.done += len(acks)
		l.settled.Broadcast()
	}
}
