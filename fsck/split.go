package fsck

import (
	"fmt"
	"slices"
)

// partial collects the fragments of a split entry. A writer splits one entry at a time.
type partial struct {
	split      uint32
	from, size int64 // where tail begins in the entry, and the bytes of the entry
	tail       []byte
}

// knownKind reports whether e's kind exists and agrees with its split number.
func (e *entry) knownKind() bool {
	return e.kind == kindData || e.kind == kindState && e.split == 0 ||
		e.kind == kindFragment && e.split != 0 && e.count == 0
}

// add appends a fragment, or starts over with it if it does not continue p.
func (p *partial) add(e *entry) {
	if e.split != p.split || e.stamp != p.size || e.base != p.from+int64(len(p.tail)) {
		*p = partial{split: e.split, from: e.base, size: e.stamp}
	}
	p.tail = append(p.tail, e.data...)
}

// completes reports whether p has all the rest of the entry that begins with head.
func (p *partial) completes(head *entry) bool {
	return p.split == head.split && p.from == int64(len(head.data)) && p.from+int64(len(p.tail)) == p.size
}

// join takes a piece of a split entry, and reports whether e is the whole entry now.
func (c *checker) join(s *streamCheck, r *rangeCheck, e *entry) bool {
	if e.kind == kindFragment {
		r.partial.add(e)
		return false
	}
	p := r.partial
	r.partial = partial{}
	if p.completes(e) {
		e.data, e.length = slices.Concat(e.data, p.tail), uint32(p.size)
		return true
	}
	if !s.deleting && e.end() > r.Frontier && !c.inHole(s, r, e) { // otherwise trimming may have taken fragments
		c.find(Finding{Kind: Lost, Where: s.name(), Span: s.span(e.base, e.end()),
			What: fmt.Sprintf("WAL %s lacks fragments of the batch at offsets %d to %d", r.WAL, e.base, e.end()),
			Do:   "resolve the other findings first; if there are none, " + doBug})
	}
	return false
}
