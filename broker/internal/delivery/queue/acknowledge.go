package queue

import (
	"errors"

	"github.com/weirmq/weir/internal/host"
)

// Outcome is what a consumer does with a record that it holds.
type Outcome uint8

// The outcomes.
const (
	Accept  Outcome = iota // it was processed
	Release                // deliver it again, unless it has reached the delivery limit
	Reject                 // it cannot be processed: never deliver it again
	Renew                  // extend the lock
	Return                 // it never reached the application: deliver it again, and do not count this delivery
)

// ErrOrder refuses acknowledgements that are empty, overlap or do not ascend.
var ErrOrder = errors.New("acknowledged ranges must ascend and must not be empty or overlap")

// Ack is the outcome of a range of records.
type Ack struct {
	Range
	Outcome Outcome
}

// Acknowledge applies all of acks or none. Renewed locks last until the given time.
func (q *Queue) Acknowledge(holder string, acks []Ack, until host.Time) error {
	ranges := make([]Range, len(acks))
	for i, a := range acks {
		if a.Start >= a.End || i > 0 && a.Start < acks[i-1].End {
			return ErrOrder
		}
		ranges[i] = a.Range
	}
	if !q.holds(holder, ranges) {
		return ErrNotHeld
	}
	q.update(ranges, func(i int, s status) status { return q.settled(s, acks[i].Outcome, until) })
	return nil
}

// holds reports whether holder has the lock of every offset in ranges that was not trimmed.
func (q *Queue) holds(holder string, ranges []Range) bool {
	spans := q.spans
	for _, r := range ranges {
		for at := max(r.Start, q.trimmed); at < r.End; at = spans[0].End {
			for spans[0].End <= at {
				spans = spans[1:]
			}
			if s := spans[0]; at < s.Start || !s.held || s.holder != holder {
				return false
			}
		}
	}
	return true
}

// settled returns the status of a held record after an outcome.
func (q *Queue) settled(s status, outcome Outcome, until host.Time) status {
	switch {
	case outcome == Renew:
		s.until = until
		return s
	case outcome == Return:
		return status{deliveries: s.deliveries - 1}
	case outcome == Release && s.deliveries < q.Limits.Deliveries:
		return status{deliveries: s.deliveries}
	}
	return status{done: true}
}
