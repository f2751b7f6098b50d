package metadata

import (
	"maps"
	"math/bits"
	"slices"
)

// pageIDs is how many consecutive stream ids share a page: one for each bit of tablePage.present.
const pageIDs = 64

// streamTable maps stream ids to values. The zero value is an empty table.
//
// A restart visits every stream several times, in the order of the ids. In a Go map of a million entries, each of those
// lookups misses the processor's caches. Ids come from a counter, so the table keeps neighbours together in pages, and
// hashes only the number of the page.
type streamTable[V comparable] struct {
	pages map[uint64]*tablePage[V] // none is empty
	count int
}

// tablePage stores only the values that are present, because a WAL has few of a large cluster's streams.
type tablePage[V comparable] struct {
	present uint64
	values  []V // by id
}

// find returns the index that id has in values, or would have.
func (p *tablePage[V]) find(id uint64) (index int, found bool) {
	bit := uint64(1) << (id % pageIDs)
	return bits.OnesCount64(p.present & (bit - 1)), p.present&bit != 0
}

// get returns the zero value for an id that is absent.
func (t *streamTable[V]) get(id uint64) (value V) {
	if p := t.pages[id/pageIDs]; p != nil {
		if i, found := p.find(id); found {
			return p.values[i]
		}
	}
	return value
}

func (t *streamTable[V]) set(id uint64, value V) {
	if t.pages == nil {
		t.pages = map[uint64]*tablePage[V]{}
	}
	p := t.pages[id/pageIDs]
	if p == nil {
		p = &tablePage[V]{}
		t.pages[id/pageIDs] = p
	}
	i, found := p.find(id)
	if found {
		p.values[i] = value
		return
	}
	p.values = slices.Insert(p.values, i, value)
	p.present |= 1 << (id % pageIDs)
	t.count++
}

func (t *streamTable[V]) remove(id uint64) {
	p := t.pages[id/pageIDs]
	if p == nil {
		return
	}
	i, found := p.find(id)
	if !found {
		return
	}
	p.values = slices.Delete(p.values, i, i+1)
	p.present &^= 1 << (id % pageIDs)
	t.count--
	if p.present == 0 {
		delete(t.pages, id/pageIDs)
	}
	if t.count == 0 {
		t.pages = nil // a map does not shrink
	}
}

// ids returns the ids in ascending order, or nil.
func (t *streamTable[V]) ids() (ids []uint64) {
	ids = slices.Grow(ids, t.count)
	for _, page := range slices.Sorted(maps.Keys(t.pages)) {
		for rest := t.pages[page].present; rest != 0; rest &= rest - 1 {
			ids = append(ids, page*pageIDs+uint64(bits.TrailingZeros64(rest)))
		}
	}
	return ids
}

// clone returns a copy whose values are those that cloneValues returns for each page.
func (t *streamTable[V]) clone(cloneValues func([]V) []V) streamTable[V] {
	c := *t
	if t.pages != nil {
		c.pages = cloneMap(t.pages, func(p *tablePage[V]) { p.values = cloneValues(p.values) })
	}
	return c
}

func (t *streamTable[V]) equal(other *streamTable[V]) bool {
	return maps.EqualFunc(t.pages, other.pages, func(a, b *tablePage[V]) bool {
		return a.present == b.present && slices.Equal(a.values, b.values)
	})
}
