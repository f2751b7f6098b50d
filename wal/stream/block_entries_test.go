package stream

import (
	"bytes"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/wal/stream/internal/readcache"
)

// cachedSample returns a block as the cache holds it, with one record in each entry, and the entries' data.
func cachedSample(sizes []int) (*readcache.Buffer, [][]byte) {
	p := make([]byte, blockHeaderSize)
	var data [][]byte
	for i, size := range sizes {
		var header [entryHeaderSize]byte
		entryHeader{base: int64(i), count: 1, length: uint32(size)}.put(header[:])
		data = append(data, bytes.Repeat([]byte{byte(i + 1)}, size))
		p = slices.Concat(p, header[:], data[i])
	}
	p = append(p, make([]byte, crcSize)...)
	block{kind: blockData, entries: uint32(len(sizes)), size: uint32(len(p))}.putHeader(p)
	packBlock(p, &readcache.Buffers{})
	return &readcache.Buffer{Bytes: p}, data
}

func TestSmallEntriesOfACachedBlockAreSentAsOneBuffer(t *testing.T) {
	for _, tc := range []struct {
		sizes   []int
		buffers int
	}{
		{[]int{100, 1, 0, 3000, 27, 29}, 1},
		{[]int{9000, 9000, 9000, 9000, 9000}, 4},
		{[]int{10, 20, 30}, 2},
	} {
		buffer, data := cachedSample(tc.sizes)
		c := cursor{pos: 1, limit: 100, left: 1 << 20, rd: &Read{}}
		c.addBlock(entriesOf(buffer))
		require.Len(t, c.rd.Chunks, len(data)-1)
		for _, ch := range c.rd.Chunks {
			require.Equal(t, data[ch.Base], ch.Data)
		}
		require.Len(t, c.rd.Buffers(nil), tc.buffers)
		require.Equal(t, slices.Concat(data[1:]...), slices.Concat(c.rd.Buffers(nil)...))
	}
}

func TestBuffersLeaveOutARemovedChunk(t *testing.T) {
	buffer, data := cachedSample([]int{10, 20, 30, 40})
	c := cursor{limit: 100, left: 1 << 20, rd: &Read{}}
	c.addBlock(entriesOf(buffer))
	c.rd.Chunks = slices.Delete(c.rd.Chunks, 1, 2)
	require.Equal(t, [][]byte{data[0], slices.Concat(data[2:]...)}, c.rd.Buffers(nil))
}

func TestBuffersHaveTheReplacedDataOfAChunk(t *testing.T) {
	for i := range 4 {
		buffer, data := cachedSample([]int{10, 20, 30, 40})
		c := cursor{limit: 100, left: 1 << 20, rd: &Read{}}
		c.addBlock(entriesOf(buffer))
		data[i] = []byte("a restored marker")
		c.rd.Chunks[i].Data = data[i]
		require.Equal(t, slices.Concat(data...), slices.Concat(c.rd.Buffers(nil)...))
	}
}
