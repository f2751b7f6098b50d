package check

import (
	"math"
	"slices"

	"github.com/weirmq/weir/sim/spec"
)

// specOf returns a final log for the specification. Its offline offsets count as damaged only in a run with more
// damage than is promised to be survived.
func (x *index) specOf(log *Log) *spec.Log {
	var damaged spec.Spans
	if x.h.Beyond {
		damaged = specSpans(log.Offline)
	}
	return spec.NewLog(log.Start, specValues(nil, log.Values), damaged)
}

func specSpans(spans []Span) (converted spec.Spans) {
	for _, s := range spans {
		converted = append(converted, spec.Span(s))
	}
	return converted
}

func specValues(room []spec.Value, values []Value) []spec.Value {
	room = slices.Grow(room[:0], len(values))
	for _, v := range values {
		room = append(room, spec.Value(v))
	}
	return room
}

// excused tells whether an offset may be empty although it was given out: it was deleted, or it is damaged.
func (x *index) excused(n int, offset int64) bool { return x.parts[n].final.Gone(offset) }

// ledger: what lies below the log start offset was removed because somebody asked for it.
func (s *sweeper) ledger() {
	log := s.p.log
	if log.Start == 0 {
		return
	}
	spans := slices.Clone(log.Deleted)
	for _, i := range s.p.ops {
		op := &s.x.h.Ops[i]
		switch {
		case op.Kind != DeleteRecords || op.Outcome == Failed:
		case op.Offset < 0:
			spans = append(spans, Span{0, math.MaxInt64})
		default:
			spans = append(spans, Span{0, op.Offset})
		}
	}
	if v := s.p.final.Trimmed(specSpans(spans)); v != nil {
		s.v.add(Lost, s.p.Partition, nil, "%v", v)
	}
}

// sequences: the batches of one producer id stand in the order of their sequences, without a gap within an
// epoch, and epochs never go back.
func (s *sweeper) sequences(appends []Append) {
	type last struct {
		epoch int16
		next  int32
		base  int64
		op    int
	}
	lasts := map[int64]last{}
	for _, a := range appends {
		op := &s.x.h.Ops[a.Op]
		if !op.Idempotent || op.NextSequence == 0 || s.bad[a.Op] {
			continue
		}
		s.v.Counts.Sequences++
		base := before(op.NextSequence, len(op.Values))
		was, known := lasts[op.ProducerID]
		lasts[op.ProducerID] = last{op.ProducerEpoch, op.NextSequence, a.Base, a.Op}
		if !known || was.base < s.p.log.Start { // the next may be gone
			continue
		}
		want := before(was.next, 0)
		if op.ProducerEpoch > was.epoch {
			want = 0
		}
		missing := int64(before(base, int(want)))
		if op.ProducerEpoch >= was.epoch && missing > 0 && s.unread(was.base, a.Base) >= missing {
			continue // they may lie there
		}
		if base != want || op.ProducerEpoch < was.epoch {
			s.v.add(OutOfSequence, s.p.Partition, []int{was.op, a.Op},
				"producer %d: epoch %d sequence %d at offset %d follows epoch %d sequence %d at %d", op.ProducerID,
				op.ProducerEpoch, base, a.Base, was.epoch, was.next-1, was.base)
		}
	}
}

// unread counts the offsets between two that nobody can read, because weir reports them as damaged.
func (s *sweeper) unread(from, to int64) (n int64) {
	for at := from; at < to; at++ {
		if s.p.final.Gone(at) {
			n++
		}
	}
	return n
}

// before is the sequence n before next: behind 1<<31-1 comes 0.
func before(next int32, n int) int32 { return int32(int64(next)-int64(n)) & math.MaxInt32 }
