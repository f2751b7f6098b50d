package routing

import (
	"maps"
	"math"
	"slices"
	"sort"
	"time"

	"github.com/weirmq/weir/internal/host"
)

// The index maps each Key (a hashed filter; see key.go) to the spans, or ranges of offsets, in which records for it may
// lie. It computes keys only for the shapes that readers have used, and notes for each shape which parts of the log it
// has covered. A key that shrink evicts moves to packedKeys, or if it occurs too often, to a Bloom filter.

const (
	// indexShapesMax bounds the work for each record. Readers with a further shape look at every record, until one of
	// the others has been unused for shapeIdle.
	indexShapesMax = 32
	shapeIdle      = 10 * time.Minute
	// spansMax bounds the spans of one key, and coverageMax the separate parts of the log that a shape knows.
	spansMax    = 32
	coverageMax = 256
	// spanSlack joins offsets that one read would cover anyway.
	spanSlack = 16

	indexKeyBytes = 64
	spanBytes     = 16
)

// span is a range of offsets that includes from and excludes to.
type span struct{ from, to int64 }

// spans is a sorted list of spans that neither overlap nor touch.
type spans []span

// search returns the index of the first span that ends above an offset.
func (s spans) search(offset int64) int {
	return sort.Search(len(s), func(i int) bool { return s[i].to > offset })
}

// add joins a span with all that are at most slack offsets from it.
func (s spans) add(x span, slack int64) spans {
	first := s.search(x.from - slack - 1)
	end := first
	for ; end < len(s) && s[end].from <= x.to+slack; end++ {
		x = span{min(x.from, s[end].from), max(x.to, s[end].to)}
	}
	return slices.Replace(s, first, end, x)
}

// coarsen joins the two neighbouring spans whose gap is smallest relative to its distance from the last span's end.
// That keeps the index most precise near the end of the log, where most readers are.
func (s spans) coarsen() spans {
	best, least := 0, math.Inf(1)
	for i := range len(s) - 1 {
		if loss := float64(s[i+1].from-s[i].to) / float64(s[len(s)-1].to-s[i].to); loss < least {
			best, least = i, loss
		}
	}
	s[best].to = s[best+1].to
	return slices.Delete(s, best+1, best+2)
}

func (s spans) bytes() int { return indexKeyBytes + spanBytes*cap(s) }

// index knows where the records of each key lie, in the parts of a log that were read since a reader first used the
// key's shape. It lets a subscriber that is catching up skip the messages of others.
//
// It may name too many offsets, but never too few: offsets that it has not seen for a shape, and keys that it has
// evicted, count as possible matches. Otherwise a cursor would pass a message that nobody has looked at (rule 95). It
// does no I/O, and ledLog.mu guards it.
type index struct {
	shapes []*indexedShape
	spans  map[Key]spans
	// evicted has the busy keys that there was no room for, which may be anywhere. They never return to spans.
	evicted bloom
	packed  packedKeys
	bytes   int // of spans
}

type indexedShape struct {
	shape
	covered spans
	usedAt  host.Time
}

// track returns the state of a shape, and starts to index the shape if it is new. It returns nil if there is no room
// for another.
func (x *index) track(s shape, now host.Time) *indexedShape {
	i := slices.IndexFunc(x.shapes, func(t *indexedShape) bool { return t.shape == s })
	if i >= 0 {
		x.shapes[i].usedAt = now
		return x.shapes[i]
	}
	if len(x.shapes) == indexShapesMax { // the spans of a dropped shape stay correct, and shrink removes them in time
		x.shapes = slices.DeleteFunc(x.shapes, func(t *indexedShape) bool { return now.Sub(t.usedAt) >= shapeIdle })
	}
	if len(x.shapes) == indexShapesMax {
		return nil
	}
	t := &indexedShape{shape: s, usedAt: now}
	x.shapes = append(x.shapes, t)
	return t
}

// next returns the first span from an offset on that may have a record of any key.
func (x *index) next(keys []Key, offset int64, now host.Time) span {
	first := span{math.MaxInt64, math.MaxInt64}
	for _, k := range keys {
		if s := x.nextOf(k, offset, now); s.from < first.from || s.from == first.from && s.to > first.to {
			first = s
		}
	}
	for _, k := range keys {
		first = x.packed.next(k, offset, first)
	}
	return first
}

func (x *index) nextOf(k Key, offset int64, now host.Time) span {
	unknown := span{offset, math.MaxInt64}
	if k == Everything {
		return unknown
	}
	t := x.track(k.shape(), now)
	own := x.spans[k]
	if t == nil || own == nil && x.evicted.has(k) {
		return unknown
	}
	i := t.covered.search(offset)
	if i == len(t.covered) || t.covered[i].from > offset {
		return unknown
	}
	unknown.from = t.covered[i].to
	if j := own.search(offset); j < len(own) && own[j].from < unknown.from {
		return span{max(offset, own[j].from), own[j].to}
	}
	return unknown
}

// add indexes a chunk's records for each shape that has not covered the chunk yet.
func (x *index) add(c *chunk) {
	for _, t := range x.shapes {
		i := t.covered.search(c.from)
		if c.from == c.to || i < len(t.covered) && t.covered[i].from <= c.from && c.to <= t.covered[i].to {
			continue
		}
		for i := range c.records {
			if k, fits := c.levels[i].key(t.shape); fits {
				x.note(k, c.records[i].Offset)
			}
		}
		t.covered = t.covered.add(c.span, 0)
		t.covered = t.covered[max(0, len(t.covered)-coverageMax):]
	}
}

func (x *index) note(k Key, offset int64) {
	own := x.spans[k]
	switch {
	case own != nil:
		x.bytes -= own.bytes()
	case x.evicted.has(k):
		return
	case x.spans == nil:
		x.spans = map[Key]spans{}
	}
	own = own.add(span{offset, offset + 1}, spanSlack)
	if len(own) == spansMax {
		own = own.coarsen()
	}
	x.spans[k] = own
	x.bytes += own.bytes()
}

// shrink keeps the spans within budget, and the packed keys within a second budget of the same size. It evicts the keys
// with the most spans first, because the index saves their readers the least. It goes down to three quarters of the
// budget, so that it runs rarely. No reader may ask for an offset below logStart afterwards.
func (x *index) shrink(budget int, logStart int64) {
	if x.bytes <= budget {
		return
	}
	if x.evicted == nil {
		x.evicted = newBloom(budget / 16)
	}
	var byCount [spansMax][]Key
	for _, k := range slices.Sorted(maps.Keys(x.spans)) {
		own := x.spans[k]
		count := len(own) - own.search(logStart)
		byCount[count] = append(byCount[count], k)
	}
	for _, k := range byCount[0] {
		x.remove(k)
	}
	added := packing{}
	for _, keys := range slices.Backward(byCount[1:]) {
		for _, k := range keys {
			if x.bytes <= budget-budget/4 {
				break
			}
			if !added.add(k, x.spans[k]) {
				x.evicted.add(k)
			}
			x.remove(k)
		}
	}
	x.packed.merge(added)
	x.packed.shrink(budget, logStart)
}

func (x *index) remove(k Key) {
	x.bytes -= x.spans[k].bytes()
	delete(x.spans, k)
}

func (x *index) memory() int {
	return x.bytes + x.packed.bytes + 8*(len(x.evicted)+len(x.packed.forgotten))
}
