package partition

import (
	"cmp"
	"encoding/binary"
	"slices"
)

const (
	// packedMax bounds the packed producers of a partition, because a checkpoint or a sweep decodes them all at once.
	packedMax = 1 << 15
	// Packing rewrites them all, so it is due only for packMin more, and for 1/packPart of all producers.
	packMin, packPart = 16, 8
)

// packed holds producers without transactions in a sixth of their memory, with all that is known of them. A producer
// leaves it when it writes again. It is never stored.
type packed struct {
	// For each producer: 1, or 0 once it is removed; then varints, of which the first is its id minus firstID.
	data    []byte
	firstID int64
	starts  []uint32 // in data, by id
	count   int      // of those that are not removed
	windows int      // those of them with more than one batch
}

func (p *producer) packable() bool {
	return p.marker == -1 && p.coordinator == -1 && p.txnFirst == noOffset && !p.inDoubt
}

// pack reorders list.
func pack(list []*producer) packed {
	slices.SortFunc(list, func(a, b *producer) int { return cmp.Compare(a.id, b.id) })
	k := packed{starts: make([]uint32, len(list))}
	if len(list) > 0 {
		k.firstID = list[0].id
	}
	put := func(values ...int64) {
		for _, v := range values {
			k.data = binary.AppendVarint(k.data, v)
		}
	}
	for i, p := range list {
		k.starts[i] = uint32(len(k.data))
		k.data = append(k.data, 1)
		put(p.id-k.firstID, p.last, p.timestamp, p.seen, int64(p.epoch), int64(len(p.batches)))
		for _, a := range p.batches { // a difference that overflows is undone in the same way
			put(int64(a.sequence), int64(a.count), p.last-a.base, p.timestamp-a.timestamp)
		}
		k.tally(p, 1)
	}
	k.data = slices.Clone(k.data)
	return k
}

func (k *packed) tally(p *producer, sign int) {
	k.count += sign
	if len(p.batches) > 1 {
		k.windows += sign
	}
}

func (k *packed) memory() int64 { return int64(cap(k.data) + 4*cap(k.starts)) }

func (k *packed) decode(start uint32) *producer {
	rest := k.data[start+1:]
	next := func() int64 {
		v, n := binary.Varint(rest)
		rest = rest[n:]
		return v
	}
	p := &producer{
		id: k.firstID + next(), last: next(), timestamp: next(), seen: next(), epoch: int16(next()),
		marker: -1, coordinator: -1, txnFirst: noOffset,
	}
	p.batches = make([]appended, next())
	for i := range p.batches {
		p.batches[i] = appended{int32(next()), int32(next()), p.last - next(), p.timestamp - next()}
	}
	return p
}

func (k *packed) find(id int64) (start uint32, found bool) {
	i, found := slices.BinarySearchFunc(k.starts, id, func(start uint32, id int64) int {
		other, _ := binary.Varint(k.data[start+1:])
		return cmp.Compare(k.firstID+other, id)
	})
	if !found {
		return 0, false
	}
	return k.starts[i], k.data[k.starts[i]] != 0
}

// get returns a copy, or nil.
func (k *packed) get(id int64) *producer {
	if start, found := k.find(id); found {
		return k.decode(start)
	}
	return nil
}

// remove reports whether p was packed. Its bytes stay until the next packing.
func (k *packed) remove(p *producer) bool {
	start, found := k.find(p.id)
	if found {
		k.data[start] = 0
		k.tally(p, -1)
	}
	return found
}

// all returns copies.
func (k *packed) all() []*producer {
	list := make([]*producer, 0, k.count)
	for _, start := range k.starts {
		if k.data[start] != 0 {
			list = append(list, k.decode(start))
		}
	}
	return list
}

// PackingIsDue reports whether PackProducers would save enough memory for its cost.
func (l *Log) PackingIsDue() bool {
	t := &l.state.producers
	return len(t.byID)-t.leftUnpacked >= max(packMin, t.count()/packPart)
}

// PackProducers lowers ProducerMemory. It changes no decision and no snapshot.
func (l *Log) PackProducers() {
	t := &l.state.producers
	list := t.packed.all()
	for p := t.oldest; p != t.newest && len(list) < packedMax; { // StampNewest changes the newest in place
		newer := p.newer
		if p.packable() {
			t.remove(p)
			list = append(list, p)
		}
		p = newer
	}
	t.packed, t.leftUnpacked = pack(list), len(t.byID)
}
