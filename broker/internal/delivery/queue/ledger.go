package queue

import (
	"slices"
	"sort"

	"github.com/weirmq/weir/internal/invariant"
)

// Purged is a Lease.Count that finishes a range as Done does, and raises Ledger.Purged to its end.
const Purged = -2

// Lease is the state of an unfinished record. Times are Unix milliseconds. The zero value was never looked at.
type Lease struct {
	Count int32 // of deliveries; in a change it may be Done or Purged
	Until int64 // when it is visible again
	First int64 // when it was first delivered
}

// Entry is a range of records with the same state, or the change that gives them that state.
type Entry struct {
	Range
	Lease
}

// Valid reports whether Ledger.Apply accepts e.
func (e Entry) Valid() bool {
	return 0 <= e.Start && e.Start < e.End && e.End <= MaxOffset && e.Count >= Purged && e.Until >= 0 && e.First >= 0
}

// Ledger is the stored state of a Dispatcher. Its size depends on the records in flight, not on the backlog.
type Ledger struct {
	Next   int64   // offsets from here on have the zero Lease
	Purged int64   // the log's end at the latest purge
	Open   []Entry // the unfinished records below Next, ascending; neighbors that touch differ
}

// Valid reports whether l is a state that Apply can lead to.
func (l *Ledger) Valid() bool {
	invalid := slices.ContainsFunc(l.Open, func(e Entry) bool { return !e.Valid() })
	return !invalid && l.ordered() && 0 <= l.Purged && l.Purged <= l.Next && l.Next <= MaxOffset
}

// ordered reports whether the open entries are unfinished, ascend and lie below Next.
func (l *Ledger) ordered() bool {
	at := int64(0)
	for _, e := range l.Open {
		if e.Count < 0 || e.Start < at || e.End <= e.Start {
			return false
		}
		at = e.End
	}
	return at <= l.Next
}

// Floor returns the lowest offset that is not finished.
func (l *Ledger) Floor() int64 {
	if len(l.Open) > 0 {
		return l.Open[0].Start
	}
	return l.Next
}

// Apply makes a valid change.
func (l *Ledger) Apply(change Entry) {
	if change.Start > l.Next {
		l.Open = appendEntry(l.Open, Entry{Range: Range{l.Next, change.Start}})
	}
	l.Next = max(l.Next, change.End)
	if change.Count == Purged {
		l.Purged = max(l.Purged, change.End)
	}
	// The entries that only touch the change are replaced too, so that they can merge with it.
	from := l.search(change.Start - 1)
	to := sort.Search(len(l.Open), func(i int) bool { return l.Open[i].Start > change.End })
	pieces := make([]Entry, 0, 3)
	if from < to && l.Open[from].Start < change.Start {
		pieces = append(pieces, Entry{Range{l.Open[from].Start, change.Start}, l.Open[from].Lease})
	}
	if change.Count >= 0 {
		pieces = appendEntry(pieces, change)
	}
	if from < to && l.Open[to-1].End > change.End {
		pieces = appendEntry(pieces, Entry{Range{change.End, l.Open[to-1].End}, l.Open[to-1].Lease})
	}
	l.Open = slices.Replace(l.Open, from, to, pieces...)
	// Only the pieces and their two neighbors can be out of order.
	near := Ledger{Next: l.Next, Open: l.Open[max(from-1, 0):min(from+len(pieces)+1, len(l.Open))]}
	if !invariant.Holds(change.Start < change.End && near.ordered(), invariant.LedgerOrder) {
		invariant.Fail(invariant.LedgerOrder, "the change %v leaves %v below offset %d", change, near.Open, l.Next)
	}
	if len(l.Open) == 0 {
		l.Open = nil // an idle queue keeps no memory of its busiest moment
	}
}

// Truncate forgets the offsets from end on, which the log has lost and will give to other records.
func (l *Ledger) Truncate(end int64) {
	if end >= l.Next {
		return
	}
	l.Apply(Entry{Range{end, l.Next}, Lease{Count: Done}})
	l.Next, l.Purged = end, min(l.Purged, end)
}

// appendEntry merges e with an equal predecessor.
func appendEntry(list []Entry, e Entry) []Entry {
	if n := len(list); n > 0 && list[n-1].End == e.Start && list[n-1].Lease == e.Lease {
		list[n-1].End = e.End
		return list
	}
	return append(list, e)
}

// search returns the index of the first entry that ends above offset.
func (l *Ledger) search(offset int64) int {
	return sort.Search(len(l.Open), func(i int) bool { return l.Open[i].End > offset })
}

// lease returns the state of a record, and false if it is finished.
func (l *Ledger) lease(offset int64) (Lease, bool) {
	if i := l.search(offset); i < len(l.Open) && l.Open[i].Start <= offset {
		return l.Open[i].Lease, true
	}
	return Lease{}, offset >= l.Next
}

// Count classifies the unfinished records below Next.
func (l *Ledger) Count(now int64) (visible, leased, delayed int64) {
	for _, e := range l.Open {
		switch {
		case e.Count == Rejected: // it is on its way out
		case e.Until <= now:
			visible += e.Len()
		case e.Count > 0:
			leased += e.Len()
		default:
			delayed += e.Len()
		}
	}
	return visible, leased, delayed
}

// delivered counts the records that were delivered and are not finished.
func (l *Ledger) delivered() (n int64) {
	for _, e := range l.Open {
		if e.Count > 0 {
			n += e.Len()
		}
	}
	return n
}

// NextExhausted returns when the first lease ends among the records that were delivered at least count times.
func (l *Ledger) NextExhausted(count int32) (at int64, found bool) {
	for _, e := range l.Open {
		if e.Count >= count && (!found || e.Until < at) {
			at, found = e.Until, true
		}
	}
	return at, found
}

// Progress returns which offsets are finished, for monitoring.
func (l *Ledger) Progress() Progress {
	p := Progress{Floor: l.Floor()}
	at := p.Floor
	for _, e := range append(slices.Clip(l.Open), Entry{Range: Range{l.Next, l.Next + 1}}) {
		if at < e.Start {
			p.Runs = append(p.Runs, Run{e.Start - at, Done})
		}
		p.Runs, at = append(p.Runs, Run{Length: e.Len()}), e.End
	}
	return p
}
