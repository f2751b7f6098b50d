package routing

import (
	"math/bits"
	"slices"
	"strings"
)

// A shape says which levels of a filter are literal, and how many levels it has: a/+/c and x/+/z have the same shape. A
// Key is a shape with a hash of those literal levels. To match a topic against many filters, one computes the topic's
// key for each shape in use, and looks that key up.
//
//	Key    16 bits of shape · 48 bits of hash
//	shape  4 bits for the number of levels, or 0 for a filter that ends in # · 12 bits, one for each literal level

const (
	// keyLevels is how many levels of a filter a Key tells apart. Deeper ones count as wildcards.
	keyLevels = 12
	depthMax  = 15 // the most levels that 4 bits can count; deeper topics count as this many
	hashBits  = 48
	// setShapesMax bounds the lookups for one record. A set with more shapes matches everything.
	setShapesMax = 64
)

// Key is the shape of a topic filter, and a hash of its literal levels. A topic has at most one key of each shape, so
// matching it costs the same for any number of filters. Brokers exchange keys, so the hash must never change.
type Key uint64

// Everything is the key of the filter #.
const Everything Key = 0

// shape has a bit for each literal level, and above those the number of levels, which is 0 after a #.
type shape uint16

func (k Key) shape() shape { return shape(k >> hashBits) }

// KeyOf returns the key of a valid filter.
func KeyOf(filter string) Key {
	levels := levelsOf([]byte(filter))
	var s shape
	if !strings.HasSuffix(filter, "#") {
		s = shape(levels.depth) << keyLevels
	}
	for i, level := range strings.Split(filter, "/") {
		if i < keyLevels && level != "+" && level != "#" {
			s |= 1 << i
		}
	}
	key, _ := levels.key(s) // the shape is its own
	return key
}

// topicLevels has the FNV-1a hash of each level of a topic.
type topicLevels struct {
	hashes [keyLevels]uint32
	depth  uint8
}

func levelsOf(topic []byte) (t topicLevels) {
	const basis, prime = 2166136261, 16777619
	hash := uint32(basis)
	for i := 0; i <= len(topic) && t.depth < depthMax; i++ {
		if i < len(topic) && topic[i] != '/' {
			hash = (hash ^ uint32(topic[i])) * prime
			continue
		}
		if t.depth < keyLevels {
			t.hashes[t.depth] = hash
		}
		hash = basis
		t.depth++
	}
	return t
}

// key returns the key that a filter of shape s would have if it matched the topic. It reports false if no filter of
// that shape can match, because of the topic's number of levels.
func (t *topicLevels) key(s shape) (Key, bool) {
	depth, literals := uint8(s>>keyLevels), uint16(s&(1<<keyLevels-1))
	if depth != 0 && depth != t.depth || literals>>t.depth != 0 {
		return 0, false
	}
	var hash uint64
	for ; literals != 0; literals &= literals - 1 {
		hash = mix(hash + uint64(t.hashes[bits.TrailingZeros16(literals)]))
	}
	return Key(s)<<hashBits | Key(hash>>(64-hashBits)), true
}

func mix(n uint64) uint64 {
	const golden = 0x9e3779b97f4a7c15
	n *= golden
	return (n ^ n>>32) * golden
}

// bloom is a Bloom filter that keeps each key in one word. At its capacity, one answer in 300 is a false yes.
type bloom []uint64

func newBloom(capacity int) bloom { return make(bloom, 1+capacity/3) }

// locate returns the word for a key, and a mask of up to four bits in it.
func (b bloom) locate(k Key) (word *uint64, mask uint64) {
	h := mix(uint64(k))
	return &b[h>>32%uint64(len(b))], 1<<(h>>8&63) | 1<<(h>>14&63) | 1<<(h>>20&63) | 1<<(h>>26&63)
}

func (b bloom) add(k Key) {
	word, mask := b.locate(k)
	*word |= mask
}

func (b bloom) has(k Key) bool {
	if len(b) == 0 {
		return false
	}
	word, mask := b.locate(k)
	return *word&mask == mask
}

// keySet tests topics against many filters.
type keySet struct {
	keys   bloom
	shapes []shape
}

func (s *keySet) add(keys []Key) {
	for _, k := range keys {
		s.keys.add(k)
		if len(s.shapes) <= setShapesMax && !slices.Contains(s.shapes, k.shape()) {
			s.shapes = append(s.shapes, k.shape())
		}
	}
}

func (s *keySet) mayMatch(t *topicLevels) bool {
	return len(s.shapes) > setShapesMax || slices.ContainsFunc(s.shapes, func(sh shape) bool {
		k, fits := t.key(sh)
		return fits && s.keys.has(k)
	})
}
