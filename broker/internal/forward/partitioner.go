package forward

import "encoding/binary"

// PartitionOf returns which of so many partitions Kafka's default partitioner chooses for a key.
func PartitionOf(key []byte, partitions int) int32 {
	const positive = 1<<31 - 1
	return int32(murmur2(key)&positive) % int32(partitions)
}

// murmur2 is MurmurHash2 with Kafka's seed.
func murmur2(p []byte) uint32 {
	const seed, m = 0x9747b28c, 0x5bd1e995
	h := seed ^ uint32(len(p))
	for ; len(p) >= 4; p = p[4:] {
		k := binary.LittleEndian.Uint32(p) * m
		h = h*m ^ (k^k>>24)*m
	}
	if len(p) > 0 {
		for i, b := range p {
			h ^= uint32(b) << (8 * i)
		}
		h *= m
	}
	h = (h ^ h>>13) * m
	return h ^ h>>15
}
