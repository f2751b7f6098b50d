package queue

import (
	"slices"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/invariant"
)

// Holder identifies one broker epoch's session with one partition of a queue. It holds records on behalf of all the
// channels of that broker, so that the leader tracks brokers and not individual consumers.
type Holder struct {
	Broker         int32
	Epoch, Session int64
}

// Settlement ends the holds on a range of records with one outcome, such as an acknowledgement or a rejection. Applying
// it twice has the same effect as once, so a holder may repeat it.
type Settlement struct {
	Range
	Count   int32 // of deliveries, this one included
	Outcome Outcome
}

// Sync is a holder's request to the leader, which carries its settlements. A holder has one in flight at a time.
type Sync struct {
	StateEpoch  uint64
	Sequence    uint64
	Settlements []Settlement

	// Report means that Held is all that the holder has, and Settlements all that may not be stored.
	Report bool
	Held   []Range
}

// End returns the offset above all that s names.
func (s *Sync) End() (end int64) {
	for _, r := range s.Held {
		end = max(end, r.End)
	}
	for _, settlement := range s.Settlements {
		end = max(end, settlement.End)
	}
	return end
}

// Verdict is the leader's decision on a Sync.
type Verdict uint8

// The verdicts.
const (
	Synced       Verdict = iota
	ReportNeeded         // the leader applied nothing; the holder must send a report next
	HoldsLost            // others may have the holder's records by now, so it must close its channels
)

// Holding is what the leader knows of a holder.
type Holding struct {
	Holder
	// Sequence is the number of the holder's latest Sync, and 0 before its first report.
	Sequence uint64

	// These are numbers of writes, which only the caller uses. Registration stores that the holder exists, Settled stores
	// its settlements so far, and the holder must be woken when Awaited is durable (0 for none).
	Registration, Settled, Awaited uint64

	held offsetSet

	request     CreditRequest
	askedAt     int64     // when it last gained credit or collected records, in Unix milliseconds
	allocated   int       // its share: the records that Allocate has set aside for it
	allocatedAt host.Time // when it got that share
}

// Holds is the leader's record of which holder has which records, and of whose turn it is to get more. Holdings is its
// counterpart on the holder's broker.
//
// A record has at most one holder. A hold has no deadline, and ends only with a settlement or with its holder, so a
// long task is not delivered twice (rule 91). Holds are not stored, which spares a write for each delivery; only the
// list of holders is. A new leader therefore starts without knowing what is held. Its caller must deliver nothing until
// Known reports that every stored holder has reported or was evicted (rule 92).
//
// Syncs are applied in sequence. After a gap, only a report is accepted, which replaces all that the leader believed
// about that holder. Holds is part of a Dispatcher, and its calls are serialized in the same way.
type Holds struct {
	d    *Dispatcher
	list []*Holding // in the order of Ledger.Holders
	all  offsetSet  // the unfinished records that any holder has

	turn, turnUsed int // whose turn it is in list, and how many records that holder has got in this turn
}

func (hs *Holds) init(d *Dispatcher) {
	hs.d = d
	for _, id := range d.Holders {
		hs.list = append(hs.list, &Holding{Holder: id})
	}
}

// All returns the holders. Evict does not modify the returned slice, so the caller may evict while it iterates.
func (hs *Holds) All() []*Holding { return hs.list }

// Find returns nil for a holder that is not registered.
func (hs *Holds) Find(id Holder) *Holding {
	if i := slices.Index(hs.d.Holders, id); i >= 0 {
		return hs.list[i]
	}
	return nil
}

// Known reports whether every holder has reported since the load. Until then any record may be held.
func (hs *Holds) Known() bool {
	return !slices.ContainsFunc(hs.list, func(h *Holding) bool { return h.Sequence == 0 })
}

// Apply applies a Sync of the current state epoch, and registers its holder. keep is Policy.KeepsRejected.
func (hs *Holds) Apply(id Holder, s *Sync, keep bool) Verdict {
	h := hs.Find(id)
	switch {
	// The Sync is a repeated or late one, or it is no report and does not directly follow the last.
	case h != nil && s.Sequence <= h.Sequence, !s.Report && (h == nil || s.Sequence != h.Sequence+1):
		return ReportNeeded
	case h == nil && len(s.Held) > 0: // the holder was evicted
		return HoldsLost
	case h == nil:
		h = &Holding{Holder: id}
		hs.list = append(hs.list, h)
		hs.d.Holders = append(slices.Clip(hs.d.Holders), id)
		hs.d.summaryChanged = true
	}
	h.Sequence = s.Sequence
	for _, settlement := range s.Settlements {
		hs.settle(h, settlement, keep)
	}
	if s.Report {
		hs.undeliver(h, everything) // what it does not report was in a response that it has missed
		for _, r := range s.Held {
			hs.restore(h, r)
		}
	}
	return Synced
}

// restore gives a holder the unfinished records of a range that it has reported.
func (hs *Holds) restore(h *Holding, r Range) {
	hs.d.extend(r.End)
	for run := range hs.d.open.within(r) {
		hs.take(h, run)
	}
}

func (hs *Holds) take(h *Holding, r Range) {
	d := hs.d
	before := hs.all.size
	hs.all.add(r)
	if !invariant.Holds(hs.all.size == before+r.Len(), invariant.DeliveryTransition) {
		invariant.Fail(invariant.DeliveryTransition, "%+v takes the offsets %v, of which another holds some", h.Holder, r)
	}
	h.held.add(r)
	d.extend(r.Start)
	d.open.add(r)
	d.Next = max(d.Next, r.End)
	d.withdraw(r)
	d.yielded.remove(r)
}

// drop ends the holds of h in a range. The records regain their places.
func (hs *Holds) drop(h *Holding, r Range) {
	for held := range h.held.within(r) {
		h.held.remove(held)
		for run := range hs.all.within(held) {
			hs.all.remove(run)
			hs.d.leased.remove(run) // a lease from before the hold may seem to last, by another leader's clock
			hs.d.ready.add(run)
		}
	}
}

// undeliver is drop for records that never reached a consumer. They stay reserved for one, so that they do not count as
// waiting in the queue (see Dispatcher.Reserve).
func (hs *Holds) undeliver(h *Holding, r Range) {
	for held := range h.held.within(r) {
		for run := range hs.all.within(held) {
			hs.d.reserved.add(run)
			hs.d.settled.returned.passed = 0 // a returned record regains its place in that line
		}
	}
	hs.drop(h, r)
}

func (hs *Holds) settle(h *Holding, s Settlement, keep bool) {
	d := hs.d
	if s.Outcome == Accept {
		h.held.remove(s.Range)
		d.Removed.Accepted += d.finish(s.Range)
		return
	}
	if s.Outcome == Return {
		hs.undeliver(h, s.Range)
		return
	}
	hs.drop(h, s.Range)
	for offset := s.Start; offset < s.End; offset++ {
		switch lease, open := d.lease(offset); {
		case !open || lease.Count == Rejected:
		case s.Outcome == Reject:
			d.reject(offset, keep)
		case s.Outcome == Release && lease.Count < s.Count:
			lease.Count = s.Count
			lease.Until = 0
			d.set(Entry{one(offset), lease})
			d.settled.note(offset)
		}
	}
}

// Evict removes a holder that has ended, and makes its records available again. They may or may not have reached a
// consumer, so that delivery does not count, but Ledger.Uncertain rises to cover them. If the holder has not reported
// since the load, it may have held any record below logEnd.
func (hs *Holds) Evict(id Holder, logEnd int64) {
	d := hs.d
	i := slices.Index(d.Holders, id)
	if i < 0 {
		return
	}
	h := hs.list[i]
	if h.Sequence > 0 {
		logEnd = h.held.end()
	}
	d.Uncertain = max(d.Uncertain, logEnd)
	hs.drop(h, everything)
	hs.list = slices.Concat(hs.list[:i], hs.list[i+1:])
	d.Holders = slices.Concat(d.Holders[:i], d.Holders[i+1:])
	d.summaryChanged = true
}
