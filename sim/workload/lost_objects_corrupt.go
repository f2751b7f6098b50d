package workload

import (
	"encoding/binary"
	"hash/crc32"
	"slices"

	"github.com/weirmq/weir/broker/fsck"
)

// corrupt flips a bit of a batch, or gives its key the content of another object.
func (d *lossDrill) corrupt(at fsck.Place) {
	if d.rng.IntN(2) == 0 {
		d.c.w.FlipObject(at.Key, int(at.At), 1)
		return
	}
	d.c.w.PutObject(at.Key, twinOf(d.originals[at.Key]))
}

// twinOf returns the other object that is hardest to tell from a data object: it has the same size, checksum and index,
// and only its footer names another sequence.
func twinOf(object []byte) []byte {
	const footerSize, sequenceAt, checksumAt = 80, 64, 76
	twin := slices.Clone(object)
	footer := twin[len(twin)-footerSize:]
	footer[sequenceAt] ^= 1
	sum := crc32.Checksum(footer[:checksumAt], crc32.MakeTable(crc32.Castagnoli))
	binary.LittleEndian.PutUint32(footer[checksumAt:], sum)
	return twin
}
