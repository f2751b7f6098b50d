package spec

import (
	"cmp"
	"fmt"
	"slices"
)

// Value identifies one record among all that clients have sent. 0 is no record.
type Value uint64

// String prints the client and its count, as in "c3#17".
func (v Value) String() string { return fmt.Sprintf("c%d#%d", v>>32, uint32(v)) }

// Record is a value at an offset.
type Record struct {
	Offset int64
	Value  Value
}

// Span is the offsets from From up to, but excluding, To.
type Span struct{ From, To int64 }

// Spans is a set of offsets.
type Spans []Span

// Cover returns the first offset from an offset on that is not in the set.
func (s Spans) Cover(from int64) int64 {
	for _, span := range slices.SortedFunc(slices.Values(s), func(a, b Span) int { return cmp.Compare(a.From, b.From) }) {
		if span.From <= from {
			from = max(from, span.To)
		}
	}
	return from
}

// Contain reports whether all offsets of a span are in the set.
func (s Spans) Contain(span Span) bool { return len(s) > 0 && s.Cover(span.From) >= span.To }

// Log is a partition as it was read after the faults had ended. A partition has one log, so every earlier answer must
// agree with it, whenever it was given and by whichever broker.
type Log struct {
	Start  int64
	Values []Value // from Start on; 0 at an offset without a client's record
	// Damaged are the offsets whose only copy a fault has destroyed, and which weir reports as lost. They may be empty,
	// but may hold no other record. They excuse nothing else.
	Damaged Spans

	first  map[Value]int64 // the lowest offset of each value
	extras map[Value]int   // how many more copies it has
}

// NewLog returns the log that has values from start on.
func NewLog(start int64, values []Value, damaged Spans) *Log {
	l := &Log{start, values, damaged, make(map[Value]int64, len(values)), map[Value]int{}}
	for i, v := range values {
		if _, again := l.first[v]; again {
			l.extras[v]++
		} else if v != 0 {
			l.first[v] = start + int64(i)
		}
	}
	return l
}

func (l *Log) end() int64 { return l.Start + int64(len(l.Values)) }

func (l *Log) at(offset int64) Value {
	if offset < l.Start || offset >= l.end() {
		return 0
	}
	return l.Values[offset-l.Start]
}

// Gone reports whether the record at an offset may be missing, because it was deleted or is damaged.
func (l *Log) Gone(offset int64) bool {
	return offset < l.Start || l.at(offset) == 0 && l.Damaged.Contain(Span{offset, offset + 1})
}

// Shown judges a record that an acknowledgement or a fetch has placed at an offset. It is there for good. So no offset
// is ever given to two records.
func (l *Log) Shown(r Record) *Violation {
	if l.at(r.Offset) == r.Value || l.Gone(r.Offset) {
		return nil
	}
	v := violation(AckedDurable, "%s is not at offset %d of the log [%d, %d)", r.Value, r.Offset, l.Start, l.end())
	v.Record = r
	return v
}

// Reached judges an answer that has shown the log to reach an offset. The log never shrinks.
func (l *Log) Reached(end int64) *Violation {
	if end <= l.end() || l.Damaged.Contain(Span{l.end(), end}) {
		return nil
	}
	return violation(AckedDurable, "the log had reached offset %d, and ends at %d", end, l.end())
}

// Refused judges a batch whose producer got a definite error. None of it is in the log.
func (l *Log) Refused(batch []Value) *Violation {
	for _, v := range batch {
		if offset, stored := l.first[v]; stored {
			return violation(DefiniteError, "%s definitely failed, but appears at offset %d", v, offset)
		}
	}
	return nil
}

// Unanswered judges a batch whose outcome is unknown. It is in the log in one piece, or not at all.
func (l *Log) Unanswered(batch []Value) *Violation {
	for i, v := range batch {
		offset, stored := l.first[v]
		for j := 0; stored && j < len(batch); j++ {
			if at := offset + int64(j-i); l.Shown(Record{at, batch[j]}) != nil {
				return violation(WholeBatch, "%s of one batch appears at offset %d, but %s not at %d", v, offset, batch[j], at)
			}
		}
	}
	return nil
}

// Sent judges how often a batch is in the log: once if its producer is idempotent, and otherwise at most once for each
// attempt to send it.
func (l *Log) Sent(batch []Value, attempts int, idempotent bool) *Violation {
	for _, v := range batch {
		if extras := l.extras[v]; extras > 0 && (idempotent || extras >= attempts) {
			return violation(StoredOnce, "%s appears %d times from offset %d on; sent in %d attempts, idempotent %v",
				v, extras+1, l.first[v], attempts, idempotent)
		}
	}
	return nil
}

// Origins judges where the log's records come from. sent reports whether a client has sent a value to this partition.
func (l *Log) Origins(sent func(Value) bool) (found []*Violation) {
	for i, value := range l.Values {
		if value != 0 && !sent(value) {
			r := Record{l.Start + int64(i), value}
			v := violation(NothingMadeUp, "offset %d holds %s, which was not produced to this partition", r.Offset, value)
			v.Record = r
			found = append(found, v)
		}
	}
	return found
}

// Fetched judges the records that a fetch from an offset has returned. They are the log from there on, as far as they
// go. hidden reports the records of aborted transactions, if the fetch was to leave those out.
func (l *Log) Fetched(from int64, records []Record, hidden func(Value) bool) *Violation {
	if len(records) == 0 {
		return l.Reached(from)
	}
	for _, r := range records {
		if r.Offset < from {
			return violation(ReadPrefix, "offset %d after %d", r.Offset, from-1)
		}
		for skipped := max(from, l.Start); skipped < min(r.Offset, l.end()); skipped++ {
			if value := l.at(skipped); value != 0 && !hidden(value) {
				return violation(ReadPrefix, "skipped offset %d, which holds %s", skipped, value)
			}
		}
		if v := l.Shown(r); v != nil {
			return v
		}
		from = r.Offset + 1
	}
	return nil
}

// Trimmed judges the log's start. ordered are the offsets whose deletion a client has requested or a retention limit
// has allowed.
func (l *Log) Trimmed(ordered Spans) *Violation {
	if kept := append(slices.Clone(ordered), l.Damaged...).Cover(0); kept < l.Start {
		return violation(DeletedByOrder, "the log starts at %d, but offset %d was never deleted", l.Start, kept)
	}
	return nil
}

// Deleted judges an answer that has shown a log start offset. The records below it do not return.
func (l *Log) Deleted(start int64) *Violation {
	if start <= l.Start {
		return nil
	}
	return violation(StaysDeleted, "the log start offset was %d, and the final log starts at %d", start, l.Start)
}
