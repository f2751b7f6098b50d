package check

import "slices"

// byValue holds a T for each of many values. Clients number theirs from 1 on, as [ValueOf] says, so most are found
// in a slice for each client, which takes a fraction of the time of a map; whatever is numbered otherwise is in a map.
type byValue[T any] struct {
	rows []row[T] // by client
	rest map[Value]T
	n    int
}

// row is what is held for one client's values, by sequence.
type row[T any] struct {
	cells []cell[T]
	n     int // that are set
}

type cell[T any] struct {
	held T
	set  bool
}

const (
	rowsMax = 1 << 10 // clients with a row
	rowGap  = 1 << 10 // cells that a row may have beyond four for each value: a history may come from anywhere
)

// get returns what is held for a value, and whether there is anything.
func (b *byValue[T]) get(v Value) (T, bool) {
	if client, seq := uint64(v>>32), int(uint32(v)); client < uint64(len(b.rows)) && seq < len(b.rows[client].cells) {
		if c := &b.rows[client].cells[seq]; c.set {
			return c.held, true
		}
	}
	held, set := b.rest[v]
	return held, set
}

// put holds x for a value, in place of what was.
func (b *byValue[T]) put(v Value, x T) {
	if _, held := b.rest[v]; held {
		b.rest[v] = x
		return
	}
	client, seq := uint64(v>>32), int(uint32(v))
	if client < rowsMax {
		for uint64(len(b.rows)) <= client {
			b.rows = append(b.rows, row[T]{})
		}
		if r := &b.rows[client]; seq < max(len(r.cells), 4*r.n+rowGap) {
			if seq >= cap(r.cells) {
				r.cells = slices.Grow(r.cells, seq+1) // to twice as many: append would copy them four times as often
			}
			r.cells = r.cells[:max(len(r.cells), seq+1)]
			c := &r.cells[seq]
			if !c.set {
				b.n++
				r.n++
			}
			*c = cell[T]{x, true}
			return
		}
	}
	if b.rest == nil {
		b.rest = map[Value]T{}
	}
	b.rest[v] = x
	b.n++
}

// len is how many values something is held for.
func (b *byValue[T]) len() int { return b.n }
