package partition

import (
	"cmp"
	"encoding/binary"
	"iter"
	"slices"
)

const (
	// Packing copies all packed bytes, so it is due only for packMin more producers, and for 1/packPart of all.
	packMin, packPart = 16, 32
	// The bytes of removed producers are freed once there is one for every so many that remain.
	repackPart = 16
)

// packed holds producers without an open transaction in a fifth of their memory, with all that is known of them. A
// producer leaves it when it writes again. It is never stored.
//
// The producers are in the order of their last offsets, so a checkpoint or a sweep decodes one at a time.
type packed struct {
	data    []byte // see encode
	origin  origin
	starts  []uint32 // in data, by id
	count   int      // of those that are not removed
	removed int      // the others in data
	windows int      // those of count with more than one batch
}

// origin is what the large fields of packed producers are counted from.
type origin struct{ id, last, timestamp, seen int64 }

// removedFlag is set in the first byte of a packed producer, whose other bits are its number of batches.
const removedFlag = 0x80

// encode appends p to data. A difference that overflows is undone in the same way.
func (k *packed) encode(data []byte, p *producer) []byte {
	put := func(values ...int64) {
		for _, v := range values {
			data = binary.AppendVarint(data, v)
		}
	}
	o := &k.origin
	data = append(data, byte(len(p.batches)))
	put(p.id-o.id, p.last-o.last, p.timestamp-o.timestamp, p.seen-o.seen)
	put(int64(p.epoch), p.marker, int64(p.coordinator))
	for _, a := range p.batches {
		put(int64(a.sequence), int64(a.count), p.last-a.base, p.timestamp-a.timestamp)
	}
	return data
}

// decode overwrites p with the producer at start, and returns where the next one starts.
func (k *packed) decode(start int, p *producer) (end int) {
	end = start + 1
	next := func() int64 {
		v, n := binary.Varint(k.data[end:])
		end += n
		return v
	}
	o := &k.origin
	batches := p.batches[:0]
	*p = producer{
		id: o.id + next(), last: o.last + next(), timestamp: o.timestamp + next(), seen: o.seen + next(),
		epoch: int16(next()), marker: next(), coordinator: int32(next()), txnFirst: noOffset,
	}
	for range k.data[start] &^ removedFlag {
		batches = append(batches, appended{int32(next()), int32(next()), p.last - next(), p.timestamp - next()})
	}
	p.batches = batches
	return end
}

func (k *packed) idAt(start uint32) int64 {
	id, _ := binary.Varint(k.data[start+1:])
	return k.origin.id + id
}

func (k *packed) isRemoved(start uint32) bool { return k.data[start]&removedFlag != 0 }

// extend adds producers in the order of their last offsets, which are above those of all that k has.
func (k *packed) extend(producers iter.Seq[*producer]) {
	type placed struct {
		id    int64
		start uint32
	}
	var data []byte
	var added []placed
	for p := range producers {
		if len(k.data)+len(data) == 0 {
			k.origin = origin{p.id, p.last, p.timestamp, p.seen}
		}
		added = append(added, placed{p.id, uint32(len(k.data) + len(data))})
		data = k.encode(data, p)
		k.tally(p, 1)
	}
	slices.SortFunc(added, func(a, b placed) int { return cmp.Compare(a.id, b.id) })
	starts := make([]uint32, 0, k.count)
	for _, start := range k.starts {
		if k.isRemoved(start) { // its id may be among those that are added
			continue
		}
		for id := k.idAt(start); len(added) > 0 && added[0].id < id; added = added[1:] {
			starts = append(starts, added[0].start)
		}
		starts = append(starts, start)
	}
	for _, x := range added {
		starts = append(starts, x.start)
	}
	k.starts = starts
	k.data = slices.Concat(k.data, data)
}

// repack encodes the producers again, as change leaves them, and frees the bytes of the removed ones.
func (k *packed) repack(change func(*producer)) {
	old := *k
	*k = packed{}
	k.extend(func(yield func(*producer) bool) {
		for p := range old.all {
			change(p)
			if !yield(p) {
				return
			}
		}
	})
}

// shrink frees the bytes of the removed producers, if they are enough to be worth it.
func (k *packed) shrink() {
	if k.removed*repackPart > k.count {
		k.repack(func(*producer) {})
	}
}

func (k *packed) tally(p *producer, sign int) {
	k.count += sign
	if len(p.batches) > 1 {
		k.windows += sign
	}
}

func (k *packed) memory() int64 { return int64(cap(k.data) + 4*cap(k.starts)) }

func (k *packed) find(id int64) (start uint32, found bool) {
	i, found := slices.BinarySearchFunc(k.starts, id, func(start uint32, id int64) int {
		return cmp.Compare(k.idAt(start), id)
	})
	if !found {
		return 0, false
	}
	return k.starts[i], !k.isRemoved(k.starts[i])
}

// get returns a copy, or nil.
func (k *packed) get(id int64) *producer {
	start, found := k.find(id)
	if !found {
		return nil
	}
	p := &producer{}
	k.decode(int(start), p)
	return p
}

// remove reports whether p was packed. Its bytes stay until shrink frees them.
func (k *packed) remove(p *producer) bool {
	start, found := k.find(p.id)
	if found {
		k.data[start] |= removedFlag
		k.removed++
		k.tally(p, -1)
	}
	return found
}

// all yields the producers by last offset, each as a copy that the next one overwrites. The caller may remove them.
func (k *packed) all(yield func(*producer) bool) {
	var p producer
	for start := 0; start < len(k.data); {
		removed := k.isRemoved(uint32(start))
		start = k.decode(start, &p)
		if !removed && !yield(&p) {
			return
		}
	}
}

// mergedWith is all, for the producers that last wrote below an offset, together with others in the same order.
func (k *packed) mergedWith(others []*producer, below int64) iter.Seq[*producer] {
	return func(yield func(*producer) bool) {
		rest := others
		for p := range k.all {
			if p.last >= below {
				break
			}
			for ; len(rest) > 0 && rest[0].last < p.last; rest = rest[1:] {
				if !yield(rest[0]) {
					return
				}
			}
			if !yield(p) {
				return
			}
		}
		slices.Values(rest)(yield)
	}
}

// PackingIsDue reports whether PackProducers would save enough memory for its cost.
func (l *Log) PackingIsDue() bool {
	t := &l.state.producers
	return len(t.byID)-t.leftUnpacked >= max(packMin, t.count()/packPart)
}

// PackProducers lowers ProducerMemory. It changes no decision and no snapshot.
func (l *Log) PackProducers() {
	t := &l.state.producers
	var list []*producer
	// A producer that is left out here becomes packable only by a marker, or by another producer's batch if it is the
	// newest. Either way its last offset is then above those of the packed ones, as extend needs.
	for p := t.oldest; p != t.newest; { // StampNewest changes the newest in place
		newer := p.newer
		if p.txnFirst == noOffset {
			t.remove(p)
			list = append(list, p)
		}
		p = newer
	}
	t.packed.shrink()
	t.packed.extend(slices.Values(list))
	t.leftUnpacked = len(t.byID)
}
