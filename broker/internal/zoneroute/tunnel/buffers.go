package tunnel

import (
	"math/bits"
	"sync"

	"github.com/weirmq/weir/objectstore"
)

// bufferPool recycles the memory of relay objects, by sizes that are powers of two. Allocating one buffer for each PUT
// and GET would cost a busy broker more CPU, in page faults and garbage collections, than their checksums do.
type bufferPool struct {
	classes [bits.UintSize]sync.Pool // class i holds *[]byte with a capacity of 1<<i
}

// get returns size bytes with any content.
func (p *bufferPool) get(size int) []byte {
	class := bits.Len(uint(max(size, 1) - 1))
	if buf, ok := p.classes[class].Get().(*[]byte); ok {
		return (*buf)[:size]
	}
	return make([]byte, size, 1<<class)
}

// put takes back a buffer that nobody uses any more.
func (p *bufferPool) put(buf []byte) {
	if cap(buf) > 0 {
		p.classes[bits.Len(uint(cap(buf)))-1].Put(&buf)
	}
}

// summedBody knows its checksum. A late hedge would otherwise compute that from a buffer that has been recycled.
type summedBody struct {
	objectstore.Body
	sum uint32
}

// CRC32C is for objectstore.KnownCRC32C.
func (b summedBody) CRC32C() uint32 { return b.sum }
