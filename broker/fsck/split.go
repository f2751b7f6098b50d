package fsck

import (
	"fmt"
	"slices"
)

// partial collects the fragments of a split entry. A writer splits a large batch, one at a time, by writing all but its
// first bytes as fragments, and then those first bytes as a data entry, the head. In a fragment, base is its byte
// position in the batch and stamp is the size of the batch.
type partial struct {
	split      uint32 // the split number, which the head and its fragments share
	from, size int64  // where tail begins in the entry, and the bytes of the entry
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

// join takes a fragment or the head of a split entry. If e is the head and all its fragments are there, join appends
// them to e and returns true. It reports a finding if they are missing and the records are still needed.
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
	// Trimming the WAL may have removed the fragments of a batch that is deleted, uploaded or already known to be lost.
	if !s.deleting && e.end() > r.Frontier && !c.inHole(s, r, e) {
		c.find(Finding{Kind: Lost, Where: s.name(), Span: s.span(e.base, e.end()),
			What: fmt.Sprintf("WAL %s lacks fragments of the batch at offsets %d to %d", r.WAL, e.base, e.end()),
			Do:   "resolve the other findings first; if there are none, " + doBug})
	}
	return false
}
