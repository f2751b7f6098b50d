package tunnel

import (
	"hash/crc32"
	"io"

	"github.com/weirmq/weir/internal/fieldcodec"
	"github.com/weirmq/weir/internal/host"
)

// object is the objectstore.Body of a relay object. It refers to the segments, which never change, so it takes no
// memory besides theirs.
type object struct {
	pieces [][]byte
	size   int64
	sum    uint32
}

// addRange appends the messages for one peer, and returns a notice with their place and checksum.
func (o *object) addRange(messages []message) notice {
	c := fieldcodec.NewGatheringEncoder()
	codeMessages(c, &messages)
	n := notice{offset: o.size}
	for _, piece := range c.Pieces() {
		// Both checksums take each piece while it is in the processor's cache.
		n.checksum = crc32.Update(n.checksum, castagnoli, piece)
		o.sum = crc32.Update(o.sum, castagnoli, piece)
		n.length += int64(len(piece))
		o.pieces = append(o.pieces, piece)
	}
	o.size += n.length
	return n
}

// Size implements objectstore.Body.
func (o *object) Size() int64 { return o.size }

// Open implements objectstore.Body.
func (o *object) Open(*host.Scope) io.Reader { return &buffersReader{bufs: o.pieces} }

// CRC32C is for objectstore.KnownCRC32C.
func (o *object) CRC32C() uint32 { return o.sum }
