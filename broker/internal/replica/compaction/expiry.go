package compaction

import (
	"math"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/controller/metadata"
)

// This file is about records that carry their own lifetime. A cleaning turns one that has expired into a tombstone at
// the same offset. Unlike a tombstone at the end of the log, that can never remove a newer value of its key.

const (
	// expiryPauseMs is the least time between two surveys, and between a cleaning and one that only expiry asks for.
	expiryPauseMs = 30_000
	// expiryReadBytesPerMs lengthens the second pause for a large partition, which such a cleaning reads whole.
	expiryReadBytesPerMs = 1 << 10
)

// Lifetime returns the Unix milliseconds from which a record has expired, or 0 if it never does.
type Lifetime func(batch.KeyedRecord) int64

// expiresAt is the Lifetime of a record that has a value to lose. l may be nil.
func (l Lifetime) expiresAt(rec batch.KeyedRecord) int64 {
	if l == nil || rec.Key == nil || rec.NullValue {
		return 0
	}
	return l(rec)
}

// survey is what a Tracker knows of the lifetimes in its partition. A new leader knows nothing, and reads them again.
type survey struct {
	end    int64 // the records below it have been read
	first  int64 // when the first of them expires; 0 if none does
	madeAt int64 // when end last rose
}

// NeedsSurvey reports whether Survey should precede Plan.
func (t *Tracker) NeedsSurvey(v *View) bool {
	since := v.Now - t.survey.madeAt // negative after the clock has jumped back
	return v.Lifetime != nil && t.survey.end < v.Limit && (since < 0 || since >= expiryPauseMs)
}

// Unsurveyed returns the first offset that Survey reads.
func (t *Tracker) Unsurveyed(v *View) int64 { return max(t.survey.end, v.LogStart) }

// Survey reads the lifetimes of the records that are new since the last call.
func (t *Tracker) Survey(v *View, spans []metadata.Span, log Log) error {
	filter := batch.NewFilter(batch.DefaultUnpackLimit)
	visit := func(e Entry) error {
		if !e.Aborted && openEntry(filter, e) && !batch.Batch(e.Data).Control() {
			for rec := range filter.Records {
				t.survey.note(v.Lifetime.expiresAt(rec))
			}
		}
		t.survey.end = e.End
		return nil
	}
	for _, s := range spans {
		err := log.Scan(max(s.Start, t.survey.end), s.End, visit)
		if err != nil {
			return err
		}
	}
	t.survey.end = v.Limit
	t.survey.madeAt = v.Now
	return nil
}

func (s *survey) note(expiresAt int64) {
	if expiresAt != 0 && (s.first == 0 || expiresAt < s.first) {
		s.first = expiresAt
	}
}

// expiryDueAt returns the Unix milliseconds from which expired records justify a cleaning, or math.MaxInt64.
func (t *Tracker) expiryDueAt(v *View) int64 {
	switch {
	case t.survey.first == 0:
		return math.MaxInt64
	case t.plannedAt > v.Now: // the clock has jumped back
		return t.survey.first
	}
	return max(t.survey.first, t.plannedAt+max(expiryPauseMs, int64(v.CleanBytes/expiryReadBytesPerMs)))
}
