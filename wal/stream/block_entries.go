package stream

import (
	"encoding/binary"

	"github.com/weirmq/weir/wal/stream/internal/readcache"
)

// A cached block is packed if it has at least packEntriesMin entries that average at most packEntryBytesMax. For fewer
// or larger entries, moving the bytes costs more than it saves.
const (
	packEntriesMin    = 4
	packEntryBytesMax = 2 << 10
)

// blockEntries is a sequence of verified entries in memory. They have one of two layouts:
//
//	stored  header 1, data 1, header 2, data 2, …
//	packed  data 1, data 2, …, header 2, header 1
//
// The packed layout exists only in the block cache. With it, a fetch of many small batches walks their headers without
// a cache miss for each, and sends their data as one buffer.
type blockEntries struct {
	bytes  []byte
	packed *readcache.Buffer // the block that bytes lies in, if the layout is packed
	off    uint32            // of bytes in packed
}

// entriesOf returns the entries of a cached block, which are valid while the buffer is held; none if its load failed.
func entriesOf(block *readcache.Buffer) blockEntries {
	if block == nil {
		return blockEntries{}
	}
	body := block.Bytes[blockHeaderSize : len(block.Bytes)-crcSize]
	if packedEntries(block.Bytes) == 0 {
		return blockEntries{bytes: body}
	}
	return blockEntries{bytes: body, packed: block, off: blockHeaderSize}
}

// keepEntries is entriesOf for callers that do not track how long they use the entries. It adds a hold that is
// deliberately never released, so the buffer is garbage collected instead of reused.
func keepEntries(block *readcache.Buffer) blockEntries {
	if block != nil {
		block.Hold()
	}
	return entriesOf(block)
}

func (e *blockEntries) more() bool { return len(e.bytes) > 0 }

// next removes the first entry and returns it.
func (e *blockEntries) next() (h entryHeader, data []byte) {
	p := e.bytes
	if e.packed == nil {
		h = getEntryHeader(p)
		p = p[entryHeaderSize:]
	} else {
		h = getEntryHeader(p[len(p)-entryHeaderSize:])
		p = p[:len(p)-entryHeaderSize]
		e.off += h.length
	}
	e.bytes = p[h.length:]
	return h, p[:h.length:h.length]
}

// packedEntries returns the number of entries of a verified block if the cache packs it, and otherwise 0.
func packedEntries(block []byte) int {
	const entriesAt = 20 // in the block's header
	n := int(binary.LittleEndian.Uint32(block[entriesAt:]))
	if n < packEntriesMin || len(block)/n > packEntryBytesMax {
		return 0
	}
	return n
}

// packBlock gives a verified block the layout that entriesOf expects, in place.
func packBlock(block []byte, buffers *readcache.Buffers) {
	n := packedEntries(block)
	if n == 0 {
		return
	}
	headers := buffers.Get(n * entryHeaderSize)
	//guard:stays Release it only saves the allocation of the next buffer
	defer headers.Release()
	free := block[blockHeaderSize : len(block)-crcSize]
	stored := blockEntries{bytes: free}
	for i := n - 1; i >= 0; i-- {
		copy(headers.Bytes[i*entryHeaderSize:], stored.bytes[:entryHeaderSize])
		_, data := stored.next()
		free = free[copy(free, data):]
	}
	copy(free, headers.Bytes)
}
