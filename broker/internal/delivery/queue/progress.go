package queue

import "math"

// MaxOffset bounds the offsets that a queue tracks.
const MaxOffset = math.MaxInt64 - 1

// Done is the Deliveries of a Run whose records are never delivered again.
const Done = -1

// Run is a number of consecutive offsets with the same stored state.
type Run struct {
	Length     int64
	Deliveries int16 // how many deliveries have ended without success, or Done
}

// Progress is the part of a queue's state that outlives its process. Offsets after the last run were never delivered.
type Progress struct {
	Floor int64
	Runs  []Run // contiguous from Floor
}

// Valid reports whether Restore accepts p.
func (p Progress) Valid() bool {
	at := p.Floor
	for _, r := range p.Runs {
		if at < 0 || r.Length <= 0 || r.Length > MaxOffset-at || r.Deliveries < Done {
			return false
		}
		at += r.Length
	}
	return at >= 0 && at <= MaxOffset
}

// Remaining counts the offsets below end that are not done.
func (p Progress) Remaining(end int64) int64 {
	at, n := p.Floor, max(0, end-p.Floor)
	for _, r := range p.Runs {
		if r.Deliveries == Done {
			n -= max(0, min(r.Length, end-at))
		}
		at += r.Length
	}
	return n
}

// Restore returns a queue that continues from valid progress.
func Restore(p Progress, limits Limits) *Queue {
	q, at := &Queue{Limits: limits}, p.Floor
	for _, r := range p.Runs {
		s := status{done: r.Deliveries == Done, deliveries: max(0, r.Deliveries)}
		q.spans = appendSpan(q.spans, span{Range{at, at + r.Length}, s})
		at += r.Length
	}
	q.spans = appendSpan(q.spans, span{Range: Range{at, math.MaxInt64}})
	return q
}

// Progress returns the state to store.
func (q *Queue) Progress() Progress {
	p := Progress{Floor: q.Floor()}
	for _, s := range q.spans {
		if n := len(p.Runs); n > 0 && p.Runs[n-1].Deliveries == s.stored() {
			p.Runs[n-1].Length += s.Len()
		} else {
			p.Runs = append(p.Runs, Run{s.Len(), s.stored()})
		}
	}
	p.Runs = p.Runs[:len(p.Runs)-1] // the last one is unbounded
	return p
}

// stored returns the Run.Deliveries of a status. It leaves out the delivery of a held record, because locks are not
// stored.
func (s status) stored() int16 {
	switch {
	case s.done:
		return Done
	case s.held:
		return s.deliveries - 1
	}
	return s.deliveries
}
