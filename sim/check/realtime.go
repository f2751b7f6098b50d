package check

import (
	"slices"

	"github.com/weirmq/weir/sim/spec"
)

// always is the Call of an operation that may have taken effect at any time
// before it returned: a fetch may be stale.
const always = spec.Always

// span is a read with its place in the log's order. Positions interleave
// appends and reads: a record at offset o is at 2o+1, a read that saw the log end
// at e is at 2e.
type span struct{ call, ret, lo int64 }

// readSpan of an answered Fetch or ListEnd.
func readSpan(op *Op) span {
	if op.Kind == ListEnd {
		return span{call: op.Call, ret: op.Return, lo: 2 * op.Offset}
	}
	return span{call: always, ret: op.Return, lo: 2 * op.end()}
}

// realTime replays a partition's answers through the specification's rules about time.
func (s *sweeper) realTime(appends []Append) {
	answered := slices.DeleteFunc(slices.Clone(s.p.ops), func(i int) bool {
		return s.x.h.Ops[i].Outcome != OK || s.bad[i]
	})
	sortBy(answered, func(i *int) int64 { return s.x.h.Ops[*i].Return })
	var told spec.Partition
	for _, i := range answered {
		s.x.tell(&told, i)
	}
	for _, a := range appends {
		if !s.bad[a.Op] {
			s.reportStale(a.Op, RealTime, told.Appended(a.Call, a.Base))
		}
	}
	for _, i := range answered {
		switch op := &s.x.h.Ops[i]; op.Kind {
		case ListEnd:
			s.reportStale(i, RealTime, told.Fresh(op.Call, spec.EndAt(op.Offset)))
		case Fetch:
			asked := s.x.h.earliestEffect(op.Call, op.Return)
			s.reportStale(i, MarkRegressed, told.Fresh(asked, s.x.marksOf(op)))
			if len(op.Records) > 0 {
				s.reportStale(i, Undeleted, told.Served(asked, op.Records[0].Offset))
			}
		}
	}
}

// tell passes on what an answer has shown. The witness of a fetch's marks is the complement of its index, which tells
// them from its records.
func (x *index) tell(p *spec.Partition, i int) {
	switch op := &x.h.Ops[i]; op.Kind {
	case Produce:
		p.Tell(op.Return, spec.EndAt(op.Offset+int64(len(op.Values))), spec.Witness(i))
	case ListEnd:
		p.Tell(op.Return, spec.EndAt(op.Offset), spec.Witness(i))
	case DeleteRecords:
		p.Tell(op.Return, spec.Marks{Start: op.Offset, Stable: spec.None, End: spec.None}, spec.Witness(i))
	case Fetch:
		p.Tell(op.Return, spec.EndAt(op.end()), spec.Witness(i))
		p.Tell(op.Return, x.marksOf(op), ^spec.Witness(i))
	}
}

func (s *sweeper) reportStale(i int, kind ViolationKind, v *spec.Violation) {
	if v == nil || v.Promise == spec.FreshMarks && s.p.final.Damaged.Contain(v.Missing) {
		return
	}
	earlier := int(max(v.Witness, ^v.Witness))
	if v.Witness < 0 && kind == RealTime {
		kind = MarkRegressed
	}
	s.v.add(kind, s.p.Partition, []int{earlier, i}, "%s called at %d: %v", s.x.h.Ops[i].Kind, s.x.h.Ops[i].Call, v)
}

// marksOf returns the marks of a fetch.
func (x *index) marksOf(fetch *Op) spec.Marks {
	if !x.marked {
		return spec.EndAt(spec.None)
	}
	return spec.Marks{Start: fetch.LogStart, Stable: fetch.LastStable, End: fetch.HighWatermark}
}
