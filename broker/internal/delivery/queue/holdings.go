package queue

import (
	"slices"

	"github.com/weirmq/weir/internal/invariant"
)

// SyncResult is the leader's response to a Sync.
type SyncResult struct {
	Verdict    Verdict
	StateEpoch uint64
	// Write is the number of the leader's write that stores the holder's settlements so far, and Stored is that of its
	// latest durable write. Both numbers are valid only within StateEpoch.
	Write, Stored uint64
}

// Holdings is the holder's side of the protocol with a partition's leader: the records that it holds, and the
// settlements that it must be able to repeat. Holds is the leader's side.
//
// The holder calls Begin, sends the Sync, and passes the result to End. A settlement passes through three stages:
//
//	unsent    Settle has recorded it, and the next Sync carries it
//	unstored  it was sent, but the leader's write of it may not be durable
//	forgotten a result has shown that write to be durable (a Return needs no write, and is forgotten once sent)
//
// If a Sync fails, the next one is a report, with all held records and all unstored settlements. So neither a lost
// response nor a new leader makes an acknowledged message return, or leaves a message held by nobody (rule 91).
// Holdings has no lock; its user serializes the calls.
type Holdings struct {
	held     offsetSet
	unsent   []Settlement
	unstored []sentSettlements // oldest first

	stateEpoch       uint64
	sequence, synced uint64 // of the latest Sync, and of the latest that the leader has applied
}

// sentSettlements are the settlements of the Sync with a sequence number. write is the leader's write that stores them,
// or 0 until a result has named it.
type sentSettlements struct {
	sequence, write uint64
	list            []Settlement
}

// Held returns the number of records that the holder has.
func (h *Holdings) Held() int64 { return h.held.size }

// InSync reports whether the leader has applied the latest Sync.
func (h *Holdings) InSync() bool { return h.synced == h.sequence && h.synced > 0 }

// HasNews reports whether a Sync is needed, because the leader has not applied the latest one or settlements are
// unsent.
func (h *Holdings) HasNews() bool { return !h.InSync() || len(h.unsent) > 0 }

// Unstored reports whether any settlement may not be durable.
func (h *Holdings) Unstored() bool { return len(h.unsent)+len(h.unstored) > 0 }

// NextSequence returns the sequence number of the next Sync, which carries the settlements that are made now.
func (h *Holdings) NextSequence() uint64 { return h.sequence + 1 }

// Applied returns the sequence number up to which the leader has applied every Sync, though perhaps only in memory.
func (h *Holdings) Applied() uint64 { return h.synced }

// Stored returns the sequence up to which every Sync has taken effect durably.
func (h *Holdings) Stored() uint64 {
	if len(h.unstored) > 0 {
		return min(h.synced, h.unstored[0].sequence-1)
	}
	return h.synced
}

// Take records that the holder has received the record at an offset. Call it after End has accepted the response that
// brought the record.
func (h *Holdings) Take(offset int64) {
	if !invariant.Holds(!h.held.has(offset), invariant.DeliveryTransition) {
		invariant.Fail(invariant.DeliveryTransition, "offset %d is delivered to the holder that has it", offset)
	}
	h.held.add(one(offset))
}

// Settle ends the hold of a record.
func (h *Holdings) Settle(offset int64, count int32, outcome Outcome) {
	if !invariant.Holds(h.held.has(offset), invariant.DeliveryTransition) {
		invariant.Fail(invariant.DeliveryTransition, "offset %d is settled by a holder that does not have it", offset)
	}
	h.held.remove(one(offset))
	if n := len(h.unsent); n > 0 {
		if last := &h.unsent[n-1]; last.End == offset && last.Count == count && last.Outcome == outcome {
			last.End++
			return
		}
	}
	h.unsent = append(h.unsent, Settlement{one(offset), count, outcome})
}

// NeedsWrite reports whether s changes the stored state.
func (s Settlement) NeedsWrite() bool { return s.Outcome != Return }

// Begin returns the next Sync. Unless End has accepted the result of the one before, it is a report.
func (h *Holdings) Begin() Sync {
	s := Sync{StateEpoch: h.stateEpoch, Sequence: h.NextSequence(), Settlements: h.unsent, Report: !h.InSync()}
	if slices.ContainsFunc(h.unsent, Settlement.NeedsWrite) {
		h.unstored = append(h.unstored, sentSettlements{sequence: s.Sequence, list: h.unsent})
	}
	h.sequence, h.unsent = s.Sequence, nil
	if s.Report {
		s.Held, s.Settlements = slices.Collect(h.held.within(everything)), nil
		for i := range h.unstored {
			s.Settlements = append(s.Settlements, h.unstored[i].list...)
			h.unstored[i].write = 0
		}
	}
	return s
}

// End takes the result of the latest Sync, and returns what it means for the holder.
func (h *Holdings) End(r SyncResult) Verdict {
	// The result comes from an earlier leader than one that has responded before. The later leader may rely on a report,
	// so the holder must not take records that the report lacks.
	if r.StateEpoch < h.stateEpoch {
		return HoldsLost
	}
	h.stateEpoch = r.StateEpoch
	if r.Verdict != Synced {
		return r.Verdict
	}
	h.synced = h.sequence
	for i := len(h.unstored) - 1; i >= 0 && h.unstored[i].write == 0; i-- {
		h.unstored[i].write = r.Write
	}
	for len(h.unstored) > 0 && h.unstored[0].write <= r.Stored {
		h.unstored[0].list = nil
		h.unstored = h.unstored[1:]
	}
	return Synced
}
