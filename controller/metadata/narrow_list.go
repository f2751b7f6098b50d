package metadata

import (
	"iter"
	"math/bits"
	"slices"
	"sort"
)

// row is an element of a narrowList as numbers. Those that an element does not use are 0.
type row [8]uint64

// element converts to a row and back. fromRow ignores its receiver.
type element[T any] interface {
	row() row
	fromRow(row) T
}

// narrowList is a slice whose columns each take only as many bytes as their largest value needs. References and their
// counts are nearly all of a large state, and take a quarter as much memory this way. Access by index takes constant
// time. A value that does not fit makes the list copy itself with wider columns.
//
// The zero value is empty. A copy shares memory with the original, as that of a slice does.
type narrowList[T element[T]] struct {
	data   []byte // the rows, little-endian
	widths widths
}

// widths are the bytes of each column.
type widths [len(row{})]uint8

func (w widths) rowBytes() int {
	return int(w[0] + w[1] + w[2] + w[3] + w[4] + w[5] + w[6] + w[7])
}

// holding returns the least widths, from w on, that r fits.
func (w widths) holding(r row) widths {
	w[0] = max(w[0], 1) // rows without bytes could not be counted
	for i, value := range r {
		w[i] = max(w[i], uint8(bits.Len64(value)+7)/8)
	}
	return w
}

func (w widths) appendRow(data []byte, r row) []byte {
	data = slices.Grow(data, w.rowBytes())
	for i, value := range r {
		for range w[i] {
			data = append(data, byte(value))
			value >>= 8
		}
	}
	return data
}

func (w widths) readRow(data []byte) (r row) {
	for i, width := range w {
		var value uint64
		for _, b := range slices.Backward(data[:width]) {
			value = value<<8 | uint64(b)
		}
		r[i] = value
		data = data[width:]
	}
	return r
}

// listOf returns a list of elements, with as little memory as they need.
func listOf[T element[T]](elements ...T) (l narrowList[T]) {
	for _, x := range elements {
		l.widths = l.widths.holding(x.row())
	}
	l.data = slices.Grow(l.data, len(elements)*l.widths.rowBytes())
	for _, x := range elements {
		l.data = l.widths.appendRow(l.data, x.row())
	}
	return l
}

func (l *narrowList[T]) len() int {
	if len(l.data) == 0 {
		return 0
	}
	return len(l.data) / l.widths.rowBytes()
}

func (l *narrowList[T]) at(i int) (x T) {
	size := l.widths.rowBytes()
	return x.fromRow(l.widths.readRow(l.data[i*size : (i+1)*size : len(l.data)]))
}

// all yields the elements with their indexes. The list must not change meanwhile.
func (l *narrowList[T]) all() iter.Seq2[int, T] {
	return func(yield func(int, T) bool) {
		for i := range l.len() {
			if !yield(i, l.at(i)) {
				return
			}
		}
	}
}

// slice returns a copy of the elements.
func (l *narrowList[T]) slice() []T {
	elements := make([]T, l.len())
	for i := range elements {
		elements[i] = l.at(i)
	}
	return elements
}

// search returns the first index from which on all elements have reached some point, as sort.Search does.
func (l *narrowList[T]) search(reached func(T) bool) int {
	return sort.Search(l.len(), func(i int) bool { return reached(l.at(i)) })
}

// widen makes x fit.
func (l *narrowList[T]) widen(x T) {
	wider := l.widths.holding(x.row())
	if wider == l.widths {
		return
	}
	data := make([]byte, 0, (l.len()+1)*wider.rowBytes())
	for _, old := range l.all() {
		data = wider.appendRow(data, old.row())
	}
	l.data = data
	l.widths = wider
}

func (l *narrowList[T]) add(x T) {
	l.widen(x)
	l.data = l.widths.appendRow(l.data, x.row())
}

// set overwrites an element in place.
func (l *narrowList[T]) set(i int, x T) {
	l.widen(x)
	size := l.widths.rowBytes()
	l.widths.appendRow(l.data[i*size:i*size:len(l.data)], x.row())
}

// replace is slices.Replace. It works in place.
func (l *narrowList[T]) replace(from, to int, elements ...T) {
	for _, x := range elements {
		l.widen(x)
	}
	var rows []byte
	for _, x := range elements {
		rows = l.widths.appendRow(rows, x.row())
	}
	size := l.widths.rowBytes()
	l.data = slices.Replace(l.data, from*size, to*size, rows...)
}

// remove deletes the elements [from, to) in place. It shifts the shorter side, so that removing them one by one from
// either end takes linear time. Removing the first ones changes no memory, which a copy may therefore share.
func (l *narrowList[T]) remove(from, to int) {
	size := l.widths.rowBytes()
	from *= size
	to *= size
	switch {
	case to-from == len(l.data):
		*l = narrowList[T]{}
	case from < len(l.data)-to:
		copy(l.data[to-from:], l.data[:from])
		l.data = l.data[to-from:]
	default:
		l.data = slices.Delete(l.data, from, to)
	}
}

// unshare gives l its own memory.
func (l *narrowList[T]) unshare() { l.data = slices.Clone(l.data) }

// clip keeps add from writing to memory that l shares.
func (l *narrowList[T]) clip() { l.data = slices.Clip(l.data) }

type (
	refList   = narrowList[ref]
	countList = narrowList[streamCount]
)

func (x ref) row() row {
	return row{
		uint64(x.start), uint64(x.end - x.start), uint64(x.maxTimestamp), x.bytes, uint64(x.epoch),
		uint64(x.object.Broker), uint64(x.object.Epoch), x.object.Seq,
	}
}

func (ref) fromRow(r row) ref {
	return ref{
		start: int64(r[0]), end: int64(r[0] + r[1]), maxTimestamp: int64(r[2]), bytes: r[3], epoch: int32(r[4]),
		object: ObjectID{Broker: int32(r[5]), Epoch: int64(r[6]), Seq: r[7]},
	}
}

func (x streamCount) row() row { return row{x.stream, uint64(x.count)} }

func (streamCount) fromRow(r row) streamCount { return streamCount{r[0], uint32(r[1])} }
