package compaction

import (
	"crypto/sha256"
	"encoding/binary"
	"math/bits"
)

const slotBytes = 24

// digest is the first 128 bits of the SHA-256 of a secret salt and a key. Producers cannot construct collisions.
type digest [2]uint64

type slot struct {
	key  digest
	next int64 // the key's latest offset plus one; 0 in a free slot
}

// keyMap maps keys to their latest offsets in a fixed amount of memory, by linear probing.
type keyMap struct {
	slots []slot
	room  int    // for further keys
	input []byte // the salt, with capacity for a key
}

// newKeyMap returns a map for the given number of keys, or as many as fit into maxBytes.
func newKeyMap(keys, maxBytes int64, salt [16]byte) *keyMap {
	n := int(max(min(2*min(keys, maxBytes), maxBytes/slotBytes), 2))
	return &keyMap{slots: make([]slot, n), room: n * 9 / 10, input: append(make([]byte, 0, 256), salt[:]...)}
}

// find returns the slot that holds key, or else the free one for it.
func (m *keyMap) find(key []byte) (*slot, digest) {
	sum := sha256.Sum256(append(m.input, key...))
	d := digest{binary.LittleEndian.Uint64(sum[:]), binary.LittleEndian.Uint64(sum[8:])}
	i, _ := bits.Mul64(d[0], uint64(len(m.slots)))
	for m.slots[i].next != 0 && m.slots[i].key != d {
		if i++; i == uint64(len(m.slots)) {
			i = 0
		}
	}
	return &m.slots[i], d
}

// put records the latest offset of key. It reports false if the key is new and the map is full.
func (m *keyMap) put(key []byte, offset int64) bool {
	s, d := m.find(key)
	if s.next == 0 {
		if m.room == 0 {
			return false
		}
		m.room--
	}
	*s = slot{d, offset + 1}
	return true
}

// supersedes reports whether the map has a later offset for key.
func (m *keyMap) supersedes(key []byte, offset int64) bool {
	s, _ := m.find(key)
	return s.next > offset+1
}
