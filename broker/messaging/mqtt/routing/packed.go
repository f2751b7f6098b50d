package routing

import (
	"maps"
	"slices"
	"sort"
)

const (
	// The log is divided into blocks of 256 slots, and a slot is 16 offsets. An entry says that a key may be in a slot:
	// its upper 24 bits are the key's fingerprint, and its lower 8 the slot within the block.
	slotOffsets  = 16
	blockSlots   = 256
	blockOffsets = slotOffsets * blockSlots
	// packedSlotsMax keeps a packed key smaller than its spans were.
	packedSlotsMax = 2 * spansMax

	entryBytes = 4
	blockBytes = 32
)

// packedKeys locates the rare keys that an index has evicted, at 4 bytes for each slot in which a key occurs. Unlike a
// key's spans, it grows with the log, so it forgets the oldest blocks.
type packedKeys struct {
	blocks []block // ascending
	bytes  int
	// The fingerprints in forgotten may be anywhere below forgottenBelow.
	forgotten      bloom
	forgottenBelow int64
}

type block struct {
	from    int64
	entries []uint32 // ascending
}

// packing is new entries, by the first offset of their block.
type packing map[int64][]uint32

// fingerprint returns a 24-bit hash of a key, in the upper bits of an entry.
func fingerprint(k Key) uint32 { return uint32(mix(uint64(k))>>40) * blockSlots }

// add reports false, and adds nothing, if the key is in too many places.
func (p packing) add(k Key, own spans) bool {
	var slots int64
	for _, s := range own {
		slots += (s.to-1)/slotOffsets - s.from/slotOffsets + 1
	}
	if slots > packedSlotsMax {
		return false
	}
	for _, s := range own {
		for slot := s.from / slotOffsets; slot*slotOffsets < s.to; slot++ {
			from := slot / blockSlots * blockOffsets
			p[from] = append(p[from], fingerprint(k)|uint32(slot%blockSlots))
		}
	}
	return true
}

// search returns the index of the first block that ends above an offset.
func (p *packedKeys) search(offset int64) int {
	return sort.Search(len(p.blocks), func(i int) bool { return p.blocks[i].from+blockOffsets > offset })
}

func (p *packedKeys) merge(added packing) {
	for _, from := range slices.Sorted(maps.Keys(added)) {
		i := p.search(from)
		if i == len(p.blocks) || p.blocks[i].from != from {
			p.blocks = slices.Insert(p.blocks, i, block{from: from})
			p.bytes += blockBytes
		}
		b := &p.blocks[i]
		p.bytes -= entryBytes * len(b.entries)
		b.entries = slices.Concat(b.entries, added[from])
		slices.Sort(b.entries)
		b.entries = slices.Compact(b.entries)
		p.bytes += entryBytes * len(b.entries)
	}
}

// shrink drops the oldest blocks until the rest fit budget, and notes their keys as forgotten. No reader may ask for an
// offset below logStart afterwards.
func (p *packedKeys) shrink(budget int, logStart int64) {
	dropped := 0
	for ; p.bytes > budget; dropped++ {
		b := p.blocks[dropped]
		p.bytes -= blockBytes + entryBytes*len(b.entries)
		p.forgottenBelow = max(p.forgottenBelow, b.from+blockOffsets)
		if p.forgotten == nil {
			p.forgotten = newBloom(budget / 16)
		}
		for _, e := range b.entries {
			p.forgotten.add(Key(e - e%blockSlots))
		}
	}
	p.blocks = slices.Delete(p.blocks, 0, dropped)
	if p.forgottenBelow <= logStart {
		p.forgotten = nil
	}
}

// next returns the first span from offset on that may have a record of k, if it begins before otherwise. If not, it
// returns otherwise.
func (p *packedKeys) next(k Key, offset int64, otherwise span) span {
	own := fingerprint(k)
	if offset < p.forgottenBelow && p.forgotten.has(Key(own)) {
		return span{offset, p.forgottenBelow}
	}
	for _, b := range p.blocks[p.search(offset):] {
		if b.from >= otherwise.from {
			break
		}
		i, _ := slices.BinarySearch(b.entries, own|uint32(max(0, offset-b.from)/slotOffsets))
		if i == len(b.entries) || b.entries[i]-own >= blockSlots {
			continue
		}
		if from := b.from + int64(b.entries[i]-own)*slotOffsets; max(offset, from) < otherwise.from {
			return span{max(offset, from), from + slotOffsets}
		}
	}
	return otherwise
}
