package replica

import (
	"slices"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/partition"
	"github.com/weirmq/weir/internal/host"
)

// Enrollment returns what to ask the coordinator if the prepared batch would open a transaction. The caller fills in
// TransactionalID and Add, and then calls Permit or Defer.
func (a *Append) Enrollment() (e Enrollment, needed bool) {
	p := a.part
	p.mu.Lock()
	defer p.mu.Unlock()
	a.permit.Since = p.log.LogEnd()
	e = Enrollment{Topic: p.name, Partition: p.Index}
	e.ProducerID, e.ProducerEpoch = a.data.ProducerID(), a.data.ProducerEpoch()
	return e, p.log.NeedsPermit(a.data)
}

// Permit records that the transaction coordinator has confirmed the enrollment e, so that Submit may open the
// transaction. The log still refuses the batch if the transaction's marker reaches it first.
func (a *Append) Permit(e Enrollment, ordinal int64) {
	a.permit.Granted, a.permit.Ordinal, a.permit.FromZero = true, ordinal, e.Add
	a.permit.FollowsMarker = e.FollowsMarker
}

// Detach copies the prepared batch, so that the caller may reuse its buffer before Submit.
func (a *Append) Detach() { a.data = slices.Clone(a.data) }

// Defer records that the caller will not append the prepared batch now. The partition then keeps the producer's later
// batches from overtaking the retry of this one.
func (a *Append) Defer() {
	ps := a.part.ps
	ps.skipped.note(a.part.destination(), a.data, ps.h.Now())
}

// writeFence appends the marker that must precede a batch that opens a transaction, if the partition may have forgotten
// its producer's last marker (see partition.Log.Fence). If that fails, the log refuses the batch. The marker has
// nothing to do with the fencing of brokers.
func (a *Append) writeFence(sc *host.Scope, until host.Time) {
	p := a.part
	p.mu.Lock()
	fence, needed := p.log.Fence(a.data, a.permit)
	p.mu.Unlock()
	if needed {
		p.WriteMarker(sc, until, fence, func(error) {})
	}
}

// markerDone is the Completion of a marker.
type markerDone func(error)

func (done markerDone) Complete(_ Appended, err error) { done(err) }

// WriteMarker implements Participant.
func (p *Partition) WriteMarker(sc *host.Scope, until host.Time, m partition.Marker, done func(error)) {
	data, err := p.markerBatch(m)
	if err != nil {
		done(err)
		return
	}
	a := &Append{Done: markerDone(done), NoWait: true, part: p, data: data}
	a.Submit(sc, until)
}

// noteMarkerLocked starts the time that retention leaves consumers to read the records that a marker has made stable.
func (p *Partition) noteMarkerLocked() { p.marked = max(p.ps.h.Now(), 1) }

func (p *Partition) markerBatch(m partition.Marker) (batch.Batch, error) {
	if !p.IsOpen() {
		return nil, ErrNotLeader
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.log.MarkerBatch(m, p.ps.h.Wall().UnixMilli())
}

// Producers lists the producers that the partition remembers.
func (p *Partition) Producers() ([]partition.Producer, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.closed != nil:
		return nil, p.closed
	case p.leaving:
		return nil, ErrNotLeader
	}
	return p.log.State().Producers(), nil
}

// OpenTransactions implements Participant.
func (p *Partition) OpenTransactions() []OpenTransaction {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed != nil || p.leaving {
		return nil
	}
	return p.log.State().OpenTransactions()
}

// Transacting returns the replicas of the record partitions that have an open transaction. Only one task may call it.
func (ps *Partitions) Transacting() (list []*Replica) {
	for _, p := range ps.agendas[transactionAgenda].take(0) {
		if len(p.OpenTransactions()) > 0 {
			p.wakeTask(transactionAgenda)
			list = append(list, p.Replica)
		}
	}
	return list
}
