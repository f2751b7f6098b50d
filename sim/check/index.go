package check

import (
	"slices"

	"github.com/weirmq/weir/sim/spec"
)

// place is where a value stands in the final logs.
type place struct {
	part   int // index into index.parts
	offset int64
}

// index holds a history by partition and by value. It is read-only once built.
type index struct {
	h     *History
	parts []part

	number   map[Partition]int // into parts
	producer byValue[int]      // the operation that produced it
	first    byValue[place]    // its lowest place
	more     map[Value][]place // further places of a value that stands there again

	marked  bool           // some fetch tells a mark
	aborted map[int64]bool // transactions
}

// part is one partition: its final log and what was done to it, in the history's order.
type part struct {
	Partition
	log   *Log
	final *spec.Log // the same
	ops   []int     // produces, fetches and listed ends

	appends []Append // what resolve settles
}

// buildIndex sorts the history by partition and value, and reports in v what
// contradicts itself: nothing else can be judged where it is Malformed.
func buildIndex(h *History, v *Verdict) *index {
	x := &index{
		h:       h,
		number:  map[Partition]int{},
		more:    map[Value][]place{},
		aborted: map[int64]bool{},
	}
	for i := range h.Logs {
		log := &h.Logs[i]
		if _, twice := x.number[log.Partition]; twice {
			v.add(Malformed, log.Partition, nil, "two final logs")
			continue
		}
		if err := log.validate(); err != nil {
			v.add(Malformed, log.Partition, nil, "final log: %v", err)
			continue
		}
		x.number[log.Partition] = len(x.parts)
		x.parts = append(x.parts, part{Partition: log.Partition, log: log, final: x.specOf(log)})
	}
	slices.SortFunc(x.parts, func(a, b part) int { return comparePartitions(a.Partition, b.Partition) })
	for n := range x.parts {
		x.number[x.parts[n].Partition] = n
	}
	for i := range h.Ops {
		x.addOp(i, v)
	}
	for n := range x.parts {
		x.addLog(n, v)
	}
	for n := range x.parts {
		x.parts[n].appends = x.resolve(n)
	}
	return x
}

func (x *index) addOp(i int, v *Verdict) {
	op := &x.h.Ops[i]
	if err := op.validate(); err != nil {
		v.add(Malformed, op.Partition, []int{i}, "operation %d: %v", i, err)
		return
	}
	x.marked = x.marked || op.Kind == Fetch && max(op.HighWatermark, op.LogStart, op.LastStable) > 0
	if op.Kind == TxnEnd && op.Abort && op.Outcome != Failed {
		x.aborted[op.Txn] = true
	}
	if op.Kind.nature() != ofLog {
		return // registers and sessions; they have no log
	}
	n, known := x.number[op.Partition]
	if !known {
		v.add(Malformed, op.Partition, []int{i}, "operation %d has no final log to check against", i)
		return
	}
	x.parts[n].ops = append(x.parts[n].ops, i)
	if op.Kind != Produce {
		return
	}
	for _, value := range op.Values {
		if other, twice := x.producer.get(value); twice || value == 0 {
			v.add(Malformed, op.Partition, []int{other, i}, "value %s is not unique: operations %d and %d",
				value, other, i)
			continue
		}
		x.producer.put(value, i)
	}
}

func (x *index) addLog(n int, v *Verdict) {
	log := x.parts[n].log
	for i, value := range log.Values {
		if value == 0 {
			continue
		}
		v.Counts.FinalRecords++
		at := place{n, log.Start + int64(i)}
		if _, again := x.first.get(value); again {
			x.more[value] = append(x.more[value], at)
		} else {
			x.first.put(value, at)
		}
	}
	sent := func(value spec.Value) bool {
		op, known := x.producer.get(Value(value))
		return known && x.h.Ops[op].Partition == log.Partition
	}
	for _, w := range x.parts[n].final.Origins(sent) {
		if op, known := x.producer.get(Value(w.Record.Value)); known {
			v.add(Misplaced, log.Partition, []int{op}, "%v, but to %s", w, x.h.Ops[op].Partition)
		} else {
			v.add(Phantom, log.Partition, nil, "%v", w)
		}
	}
}

// times is how often a value stands in the final logs.
func (x *index) times(value Value) int {
	if _, ok := x.first.get(value); !ok {
		return 0
	}
	return 1 + len(x.more[value])
}

// hidden: a consumer of committed records does not see those of an aborted transaction.
func (x *index) hidden(fetch *Op, value Value) bool {
	if !fetch.ReadCommitted || len(x.aborted) == 0 {
		return false
	}
	op, known := x.producer.get(value)
	return known && x.h.Ops[op].Txn != 0 && x.aborted[x.h.Ops[op].Txn]
}
