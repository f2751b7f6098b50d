package queue

import (
	"iter"
	"math"
	"math/bits"
	"slices"
	"sort"
)

// chunkMax bounds what one change of a rangeMap copies.
const chunkMax = 128

var everything = Range{0, math.MaxInt64}

func one(offset int64) Range { return Range{offset, offset + 1} }

// piece is a range of a rangeMap.
type piece[V comparable] struct {
	Range
	value V
}

// rangeMap gives each number a value, and stores only the ranges whose value is not zero. It keeps them sorted, in
// chunks of about chunkMax or fewer, so that a change copies one chunk and not the whole map.
type rangeMap[V comparable] struct {
	chunks [][]piece[V] // ascending and not empty; pieces that touch differ
	pieces int
}

// search returns the place of the first piece that ends above n, or the end of the last chunk.
func (m *rangeMap[V]) search(n int64) (chunk, index int) {
	chunk = sort.Search(len(m.chunks)-1, func(c int) bool { return m.chunks[c][len(m.chunks[c])-1].End > n })
	list := m.chunks[chunk]
	return chunk, sort.Search(len(list), func(i int) bool { return list[i].End > n })
}

// from returns the first piece that ends above n, without its part below n.
func (m *rangeMap[V]) from(n int64) (p piece[V], found bool) {
	if n >= m.end() {
		return p, false
	}
	c, i := m.search(n)
	p = m.chunks[c][i]
	p.Start = max(p.Start, n)
	return p, true
}

// end returns the number after the last piece.
func (m *rangeMap[V]) end() int64 {
	if len(m.chunks) == 0 {
		return 0
	}
	last := m.chunks[len(m.chunks)-1]
	return last[len(last)-1].End
}

// first returns the longest beginning of r in which all numbers have the same value, which may be zero.
func (m *rangeMap[V]) first(r Range) piece[V] {
	switch p, found := m.from(r.Start); {
	case !found:
		return piece[V]{Range: r}
	case p.Start > r.Start:
		return piece[V]{Range: Range{r.Start, min(p.Start, r.End)}}
	default:
		p.End = min(p.End, r.End)
		return p
	}
}

func (m *rangeMap[V]) get(n int64) V { return m.first(one(n)).value }

// within yields the pieces in r. The caller may change the map meanwhile.
func (m *rangeMap[V]) within(r Range) iter.Seq[piece[V]] {
	return func(yield func(piece[V]) bool) {
		for at := r.Start; at < r.End; {
			p, found := m.from(at)
			p.End = min(p.End, r.End)
			if !found || p.Start >= r.End || !yield(p) {
				return
			}
			at = p.End
		}
	}
}

func (m *rangeMap[V]) set(r Range, value V) {
	var zero V
	if value == zero && r.Start >= m.end() {
		return
	}
	if len(m.chunks) == 0 {
		m.chunks, m.pieces = [][]piece[V]{{{r, value}}}, 1
		return
	}
	// The pieces that only touch r are replaced too, so that they can merge with it.
	c, from := m.search(r.Start - 1)
	list := m.join(c, r.End)
	to := from
	for to < len(list) && list[to].Start <= r.End {
		to++
	}
	pieces := make([]piece[V], 0, 3)
	if from < to && list[from].Start < r.Start {
		pieces = append(pieces, piece[V]{Range{list[from].Start, r.Start}, list[from].value})
	}
	if value != zero {
		pieces = appendPiece(pieces, piece[V]{r, value})
	}
	if from < to && list[to-1].End > r.End {
		pieces = appendPiece(pieces, piece[V]{Range{r.End, list[to-1].End}, list[to-1].value})
	}
	m.pieces += len(pieces) - (to - from)
	m.store(c, slices.Replace(list, from, to, pieces...))
}

// join removes the chunks after c that begin at or below end, and returns c with them appended.
func (m *rangeMap[V]) join(c int, end int64) []piece[V] {
	list, next := m.chunks[c], c+1
	for ; next < len(m.chunks) && m.chunks[next][0].Start <= end; next++ {
		list = append(list, m.chunks[next]...)
	}
	m.chunks = slices.Delete(m.chunks, c+1, next)
	return list
}

// store replaces chunk c with list, and splits or drops it as needed. It gives spare capacity back, so that an idle
// queue does not keep the memory of its busiest moment.
func (m *rangeMap[V]) store(c int, list []piece[V]) {
	switch half := len(list) / 2; {
	case m.pieces == 0:
		m.chunks = nil
	case len(list) == 0:
		m.chunks = slices.Delete(m.chunks, c, c+1)
	case len(list) > chunkMax:
		m.chunks = slices.Replace(m.chunks, c, c+1, slices.Clone(list[:half]), slices.Clone(list[half:]))
	case len(list) < cap(list)/4:
		m.chunks[c] = slices.Clone(list)
	default:
		m.chunks[c] = list
	}
}

func appendPiece[V comparable](list []piece[V], p piece[V]) []piece[V] {
	if n := len(list); n > 0 && list[n-1].End == p.Start && list[n-1].value == p.value {
		list[n-1].End = p.End
		return list
	}
	return append(list, p)
}

func (m *rangeMap[V]) clone() rangeMap[V] {
	chunks := slices.Clone(m.chunks)
	for i := range chunks {
		chunks[i] = slices.Clone(chunks[i])
	}
	return rangeMap[V]{chunks, m.pieces}
}

const (
	wordBits = 64
	fullWord = math.MaxUint64
)

// offsetSet is a set of offsets. It is a bitmap of 64-bit words, in which bit b of word w stands for the offset 64*w+b.
// Consecutive equal words are stored as one range, so both a long run and scattered offsets take little memory.
type offsetSet struct {
	words rangeMap[uint64]
	size  int64
	// fragments counts the runs in the words that are not full.
	fragments int64
}

// fragmentsOf returns the number of runs of set bits in a word, or 0 for a full word.
func fragmentsOf(word uint64) int64 {
	if word == fullWord {
		return 0
	}
	return int64(bits.OnesCount64(word &^ (word << 1)))
}

func (s *offsetSet) add(r Range) { s.fill(r, fullWord) }

func (s *offsetSet) remove(r Range) {
	if s.size > 0 {
		s.fill(r, 0)
	}
}

// fill gives the offsets of r the bits of pattern.
func (s *offsetSet) fill(r Range, pattern uint64) {
	for r.Start < r.End {
		bit := r.Start % wordBits
		count := min(r.Len(), wordBits-bit) // in each word
		words := one(r.Start / wordBits)
		if count == wordBits {
			words.End = r.End / wordBits
		}
		mask := uint64(fullWord) >> (wordBits - count) << bit
		old := s.words.first(words)
		if word := old.value&^mask | pattern&mask; word != old.value {
			s.words.set(old.Range, word)
			s.size += old.Len() * int64(bits.OnesCount64(word)-bits.OnesCount64(old.value))
			s.fragments += old.Len() * (fragmentsOf(word) - fragmentsOf(old.value))
		}
		r.Start += old.Len() * count
	}
}

func (s *offsetSet) has(offset int64) bool {
	return s.size > 0 && s.words.get(offset/wordBits)>>(offset%wordBits)&1 == 1
}

// from returns the lowest member at or above an offset.
func (s *offsetSet) from(offset int64) (int64, bool) {
	for index := offset / wordBits; ; index++ {
		p, found := s.words.from(index)
		if !found {
			return 0, false
		}
		offset = max(offset, p.Start*wordBits)
		if rest := p.value >> (offset % wordBits); rest != 0 {
			return offset + int64(bits.TrailingZeros64(rest)), true
		}
	}
}

// gapFrom returns the lowest offset at or above another that is no member.
func (s *offsetSet) gapFrom(offset int64) int64 {
	for {
		p := s.words.first(Range{offset / wordBits, math.MaxInt64})
		if rest := ^p.value >> (offset % wordBits); rest != 0 {
			return offset + int64(bits.TrailingZeros64(rest))
		}
		if p.value != fullWord {
			p.End = p.Start + 1
		}
		offset = p.End * wordBits
	}
}

// end returns the offset after the highest member.
func (s *offsetSet) end() int64 {
	if s.size == 0 {
		return 0
	}
	last := s.words.end() - 1
	return last*wordBits + int64(bits.Len64(s.words.get(last)))
}

// within yields the runs of members in r. The caller may change the set meanwhile.
func (s *offsetSet) within(r Range) iter.Seq[Range] {
	return func(yield func(Range) bool) {
		for at := r.Start; at < r.End; {
			start, found := s.from(at)
			if !found || start >= r.End {
				return
			}
			at = min(s.gapFrom(start), r.End)
			if !yield(Range{start, at}) {
				return
			}
		}
	}
}

// runs returns an upper bound of the number of runs of consecutive members.
func (s *offsetSet) runs() int { return int(s.fragments) + s.words.pieces }

func (s *offsetSet) memory() int {
	const pieceBytes = 32
	return s.words.pieces * pieceBytes
}

func (s *offsetSet) clone() offsetSet { return offsetSet{s.words.clone(), s.size, s.fragments} }
