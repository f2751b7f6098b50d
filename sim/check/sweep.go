package check

import (
	"slices"

	"github.com/weirmq/weir/sim/spec"
)

// Sweep holds every answer of a history against the final logs: acknowledged
// records stand at their offsets, definite failures stand nowhere, batches are
// whole, nothing stands there more often than it may, every fetch is a slice of
// the log, and the order of positions agrees with real time.
//
// It takes O(n log n) and is complete for one partition: positions order all
// operations, so there is nothing to search for.
func Sweep(h *History) *Verdict {
	v := &Verdict{}
	x := buildIndex(h, v)
	x.sweep(v)
	return v
}

// sweep returns the partitions in which something was found.
func (x *index) sweep(v *Verdict) (broken map[int]bool) {
	broken = map[int]bool{}
	durability := x.durability()
	for n := range x.parts {
		before := v.Total
		s := sweeper{x: x, v: v, n: n, p: &x.parts[n], bad: map[int]bool{}}
		s.ledger()
		for _, i := range s.p.ops {
			total := v.Total
			s.op(i)
			if v.Total > total {
				s.bad[i] = true
			}
		}
		appends := x.parts[n].appends
		s.realTime(appends)
		s.sequences(appends)
		s.durable(durability)
		s.recovered()
		for _, a := range appends {
			if x.h.Ops[a.Op].Outcome == Unknown {
				v.Counts.UnknownApplied++
			}
		}
		broken[n] = v.Total > before
	}
	return broken
}

// sweeper judges one partition.
type sweeper struct {
	x   *index
	v   *Verdict
	n   int // of the partition
	p   *part
	bad map[int]bool // operations already found wrong: no more is said of them

	values  []spec.Value // of the operation at hand
	records []spec.Record
}

// report adds the violation of an operation, unless it is nil.
func (s *sweeper) report(i int, kind ViolationKind, v *spec.Violation) {
	if v != nil {
		s.v.add(kind, s.p.Partition, []int{i}, "%v", v)
	}
}

func (s *sweeper) op(i int) {
	op := &s.x.h.Ops[i]
	switch {
	case op.Kind == Produce:
		s.produce(i, op)
	case op.Outcome != OK:
		return // a read without an answer says nothing
	case op.Kind == Fetch:
		s.fetch(i, op)
	case op.Kind == ListEnd:
		s.v.Counts.ListEnds++
		s.report(i, Lost, s.p.final.Reached(op.Offset))
	case op.Kind == DeleteRecords:
		s.v.Counts.Deletes++
		s.report(i, Undeleted, s.p.final.Deleted(op.Offset))
	}
}

func (s *sweeper) produce(i int, op *Op) {
	s.values = specValues(s.values, op.Values)
	switch op.Outcome {
	case OK:
		s.v.Counts.Acked++
		s.v.Counts.AckedRecords += len(op.Values)
		s.acked(i, op)
	case Failed:
		s.v.Counts.Failed++
		s.report(i, Resurrected, s.p.final.Refused(s.values))
		return
	case Unknown:
		s.v.Counts.Unknown++
		s.report(i, Torn, s.p.final.Unanswered(s.values))
	}
	s.report(i, Duplicated, s.p.final.Sent(s.values, max(1, op.Attempts), op.Idempotent))
}

// acked: every record of an acknowledged batch stands where the answer said.
func (s *sweeper) acked(i int, op *Op) {
	for k, value := range op.Values {
		offset := op.Offset + int64(k)
		switch {
		case s.p.final.Shown(spec.Record{Offset: offset, Value: spec.Value(value)}) != nil:
			s.missing(i, value, offset, "acknowledged")
			return
		case offset < s.p.log.Start:
			s.v.Counts.Trimmed++
		case s.p.log.at(offset) != value:
			s.v.Counts.Offline++
		}
	}
}

// missing says where a value is that should stand at an offset.
func (s *sweeper) missing(i int, value Value, offset int64, how string) {
	there := s.p.log.at(offset)
	at, stands := s.x.first.get(value)
	other, known := s.x.producer.get(there)
	switch {
	case stands && s.x.parts[at.part].log != s.p.log:
		s.v.add(Misplaced, s.p.Partition, []int{i}, "%s was %s at offset %d, but appears in %s at %d",
			value, how, offset, s.x.parts[at.part].Partition, at.offset)
	case stands:
		s.v.add(Moved, s.p.Partition, []int{i}, "%s was %s at offset %d, but appears at %d", value, how, offset, at.offset)
	case there != 0 && known:
		s.v.add(OffsetReused, s.p.Partition, []int{i, other}, "offset %d was %s for %s, and holds %s", offset, how,
			value, there)
	default:
		s.v.add(Lost, s.p.Partition, []int{i}, "%s was %s at offset %d, and is gone; the log is [%d, %d)",
			value, how, offset, s.p.log.Start, s.p.log.End())
	}
}

// fetch: the records are exactly what the final log has from Offset on, and the marks fit both.
func (s *sweeper) fetch(i int, op *Op) {
	s.v.Counts.Fetches++
	s.v.Counts.ReadRecords += len(op.Records)
	s.records = s.records[:0]
	for _, r := range op.Records {
		s.records = append(s.records, spec.Record{Offset: r.Offset, Value: spec.Value(r.Value)})
	}
	hidden := func(value spec.Value) bool { return s.x.hidden(op, Value(value)) }
	switch v := s.p.final.Fetched(op.Offset, s.records, hidden); {
	case v == nil:
		s.marks(i, op)
	case v.Promise == spec.ReadPrefix:
		s.report(i, NotASlice, v)
	case len(op.Records) == 0:
		s.report(i, Lost, v)
	default:
		s.read(i, Record{v.Record.Offset, Value(v.Record.Value)})
	}
}

func (s *sweeper) marks(i int, fetch *Op) {
	if !s.x.marked {
		return
	}
	s.v.Counts.Marks++
	recordsEnd := int64(spec.None)
	if len(fetch.Records) > 0 {
		recordsEnd = fetch.end()
	}
	s.report(i, BeyondMark, s.x.marksOf(fetch).Ordered(recordsEnd, fetch.ReadCommitted))
	s.report(i, Lost, s.p.final.Reached(fetch.HighWatermark))
	s.report(i, Undeleted, s.p.final.Deleted(fetch.LogStart))
}

// read says what is wrong with a record that a fetch returned.
func (s *sweeper) read(i int, r Record) {
	producer, known := s.x.producer.get(r.Value)
	switch {
	case !known:
		s.v.add(Phantom, s.p.Partition, []int{i}, "%s was read at offset %d, but was never produced", r.Value, r.Offset)
	case s.x.h.Ops[producer].Outcome == Failed:
		s.v.add(Resurrected, s.p.Partition, []int{i, producer}, "%s definitely failed, but was read at offset %d",
			r.Value, r.Offset)
	default:
		s.missing(i, r.Value, r.Offset, "read")
	}
}

// recovered counts what was acknowledged before the last recovery: it has survived one.
func (s *sweeper) recovered() {
	if len(s.x.h.Recoveries) == 0 {
		return
	}
	last := slices.Max(s.x.h.Recoveries)
	for _, i := range s.p.ops {
		if op := &s.x.h.Ops[i]; op.Kind == Produce && op.Outcome == OK && op.Return < last {
			s.v.Counts.Recovered += len(op.Values)
		}
	}
}
