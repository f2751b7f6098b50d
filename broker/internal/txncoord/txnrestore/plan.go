package txnrestore

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/internal/txncoord/txn"
	"github.com/weirmq/weir/broker/objects/restore"
	"github.com/weirmq/weir/broker/partition"
)

// This file decides how each open transaction ends. A record partition knows only a lower bound for the ordinal of its
// open transaction, so the planner first identifies which of the producer's transactions it is. One that cannot be
// identified is aborted. A transaction that may be visible on only some of its partitions is reported as partial.

// plan is how all transactions end.
type plan struct {
	restore.Transactions
	markers    map[txn.Partition][]partition.Marker
	rolledBack map[int64]bool // producers with a committed transaction that is aborted after all
}

// planner decides the transactions of one producer.
type planner struct {
	*producer
	history        *history
	partitionsLost bool
	// consistent says that the logs ended at one moment, so a transaction with a decision has all its records.
	consistent bool
	pieces     map[*transaction][]*progress // the participants on which each transaction is open
}

// plan ends every open transaction. The arguments are as in restore.Logs.
func (h *history) plan(consistent, partitionsLost bool) *plan {
	out := &plan{markers: map[txn.Partition][]partition.Marker{}, rolledBack: map[int64]bool{}}
	for _, p := range h.sorted() {
		pl := &planner{producer: p, history: h, partitionsLost: partitionsLost, pieces: map[*transaction][]*progress{}}
		pl.consistent = consistent && !pl.showsSkew()
		pl.decide(out)
	}
	slices.SortStableFunc(out.Partial, func(a, b restore.Partial) int {
		return cmp.Compare(a.TransactionalID, b.TransactionalID)
	})
	return out
}

// preparing reports whether t is the transaction whose markers the coordinator was sending.
func (p *planner) preparing(t *transaction) bool {
	if p.entry != nil && p.entry.Earlier != nil && p.entry.Earlier.Ordinal == t.ordinal {
		// No record says that these markers were written, but records of the next transaction prove it.
		return !slices.ContainsFunc(p.order, func(x *progress) bool {
			return x.open != nil && x.open.Abort.Ordinal > t.ordinal
		})
	}
	return p.entry != nil && p.entry.Status.Decided() && p.entry.Ordinal == t.ordinal
}

// showsSkew reports whether some log is ahead of another, as after uploads that had to leave out a partition.
func (p *planner) showsSkew() bool {
	return p.lastMarker() > p.decided || slices.ContainsFunc(p.sorted(), func(t *transaction) bool {
		return t.recorded && !p.preparing(t) && len(p.lacking(t)) > 0
	})
}

// lacking returns the participants of t that lost their last records before they got t's marker. A nil element stands
// for a partition that is not restored.
func (p *planner) lacking(t *transaction) (list []*participant) {
	for _, id := range slices.SortedFunc(maps.Keys(t.partitions), txn.Partition.Compare) {
		x := p.history.participants[id]
		if x == nil && p.partitionsLost || x != nil && x.truncated && !p.hasMarker(id, t) {
			list = append(list, x)
		}
	}
	return list
}

func (p *planner) hasMarker(id txn.Partition, t *transaction) bool {
	return p.progress[id] != nil && p.progress[id].Ordinal >= t.ordinal
}

// identify returns the transaction that is open on x, or nil if that is not certain.
func (p *planner) identify(x *progress) *transaction {
	lowest, epoch := x.open.Abort.Ordinal, x.open.Abort.ProducerEpoch
	if x.offsets {
		return p.transactions[lowest]
	}
	if after, known := p.epochAfter[epoch]; known {
		lowest = max(lowest, after+1)
	}
	// Every transaction leaves a marker on each of its partitions, so the open one is the first, from lowest on, that
	// includes x. next is the lowest ordinal that has not been ruled out.
	next := lowest
	for _, t := range p.sorted() {
		fits := t.epoch == epoch || t.epoch < 0 && t.outcome == aborted // an abort's record may have a later epoch
		switch {
		case t.ordinal < lowest:
		case t.epoch == epoch && t.bumps: // no other transaction has records of this epoch
			return t
		case x.open.InDoubt: // a gap may hide a marker, so the order of the transactions proves nothing
		case fits && t.partitions[x.id] && (t.ordinal == next || p.consistent && p.current(t)):
			return t
		case fits && t.ordinal == next && t.outcome == undecided && p.current(t): // x may only have been reserved
			return t
		case t.ordinal == next && t.listed() && !t.partitions[x.id]:
			next++
		}
	}
	return nil
}

// current reports whether t is the transaction that the coordinator had not completed.
func (p *planner) current(t *transaction) bool {
	return p.preparing(t) || p.entry != nil && p.entry.Status == txn.Ongoing && p.entry.Ordinal == t.ordinal
}

func (p *planner) decide(out *plan) {
	report := partialReport{TransactionalID: p.transactionalID, ProducerID: p.id}
	unidentified := false
	for _, x := range p.order {
		if x.open == nil {
			continue
		}
		if t := p.identify(x); t != nil {
			p.pieces[t] = append(p.pieces[t], x)
			continue
		}
		unidentified = true
		out.markers[x.id] = append(out.markers[x.id], x.open.Abort)
		if p.mayBeVisibleElsewhere(x) {
			report.addPartition(x.participant)
		}
	}
	if unidentified {
		out.Aborted++
	}
	for _, t := range p.sorted() {
		commit := t.outcome == committed && !p.canRollBack(t)
		if commit || t.outcome == unclear {
			p.report(&report, t)
		}
		p.end(out, t, commit)
	}
	for _, x := range p.order {
		if x.holed && x.Ordinal > 0 && !p.consistent { // nothing tells which of its transactions lie in the gap
			report.addPartition(x.participant)
		}
	}
	// A gap in the transaction log hides who wrote to the partitions that are lost, or that have lost their ends.
	if p.history.holed && max(p.decided, p.lastMarker()) > 0 && (p.partitionsLost || !p.consistent) {
		report.Elsewhere = true
	}
	if report.Count > 0 || len(report.Partitions) > 0 || report.Elsewhere {
		report.Count = max(report.Count, 1)
		slices.Sort(report.Partitions)
		out.Partial = append(out.Partial, report.Partial)
	}
}

// end adds the markers of t, if it is unfinished.
func (p *planner) end(out *plan, t *transaction, commit bool) {
	for _, x := range p.pieces[t] {
		m := x.open.Abort
		m.Commit, m.Ordinal = commit, t.ordinal
		out.markers[x.id] = append(out.markers[x.id], m)
	}
	switch {
	case len(p.pieces[t]) == 0 && !p.current(t):
	case commit:
		out.Committed++
	default:
		out.Aborted++
		out.rolledBack[p.id] = out.rolledBack[p.id] || t.outcome == committed
	}
}

// mayBeVisibleElsewhere reports whether the unidentified transaction on x may be one that has committed.
func (p *planner) mayBeVisibleElsewhere(x *progress) bool {
	for ordinal := max(p.decided, p.lastMarker()); ordinal >= x.open.Abort.Ordinal; ordinal-- {
		t := p.transactions[ordinal]
		if t == nil || t.outcome != aborted && (!t.listed() || t.partitions[x.id]) {
			return true
		}
	}
	return false
}

// canRollBack reports whether a committed transaction should be aborted after all. That is so if one of its partitions
// has lost all of the transaction's records, and no partition has its marker yet. An abort then keeps it atomic.
func (p *planner) canRollBack(t *transaction) bool {
	if p.consistent || !t.listed() || slices.ContainsFunc(p.order, func(x *progress) bool {
		return t.partitions[x.id] && x.Ordinal >= t.ordinal
	}) {
		return false
	}
	return slices.ContainsFunc(p.lacking(t), func(lacking *participant) bool {
		return !slices.ContainsFunc(p.pieces[t], func(x *progress) bool { return x.participant == lacking })
	})
}

// report adds a transaction that consumers see, unless it is known to be whole.
func (p *planner) report(r *partialReport, t *transaction) {
	lacking, unrecorded := p.lacking(t), t.ordinal > p.decided
	if p.consistent || len(lacking) == 0 && !unrecorded {
		return
	}
	r.Count++
	r.Elsewhere = r.Elsewhere || !t.listed()
	if r.Since.IsZero() && t.atMs > 0 {
		r.Since = time.UnixMilli(t.atMs).UTC()
	}
	for _, x := range lacking {
		r.addPartition(x)
	}
}

type partialReport struct {
	restore.Partial
	has map[*participant]bool
}

func (r *partialReport) addPartition(x *participant) {
	if r.has == nil {
		r.has = map[*participant]bool{}
	}
	if x == nil {
		r.Elsewhere = true
	} else if !r.has[x] {
		r.has[x] = true
		r.Partitions = append(r.Partitions, x.name)
	}
}
