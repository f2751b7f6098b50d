package stream

import (
	"encoding/binary"
	"fmt"
	"hash/crc64"
)

var outlineTable = crc64.MakeTable(crc64.ECMA)

// Outline follows the bytes of a data object from its start, and keeps only what says which object it is: a digest of
// the block headers, the index and the footer. It sees a part that was replaced whole, or the whole object. The
// object's CRC cannot, since it depends only on the sizes of parts that each end in their own CRC.
//
// A copy of an Outline can continue from the same byte, as a retried read does.
type Outline struct {
	left   int64 // bytes of the object that are still to come
	skip   int64 // of those, the bytes of the current block
	blocks int64
	digest uint64

	header [blockHeaderSize]byte
	filled int
	tail   []byte
}

// NewOutline returns the Outline of an object of size bytes, before its first byte.
func NewOutline(size int64) Outline { return Outline{left: size} }

// Add follows the next bytes.
func (o *Outline) Add(p []byte) {
	for len(p) > 0 {
		n := len(p)
		switch {
		case o.skip > 0:
			n = int(min(int64(n), o.skip))
			o.skip -= int64(n)
		case o.filled == 0 && o.left <= o.tailSize():
			o.tail = append(o.tail, p...)
		default:
			n = o.addHeader(p)
		}
		o.left -= int64(n)
		p = p[n:]
	}
}

// tailSize is the size of the index and the footer, if no further block follows.
func (o *Outline) tailSize() int64 {
	return indexHeaderSize + o.blocks*indexEntrySize + crcSize + footerSize
}

func (o *Outline) addHeader(p []byte) (n int) {
	n = copy(o.header[o.filled:], p)
	o.filled += n
	if o.filled == blockHeaderSize {
		o.digest = crc64.Update(o.digest, outlineTable, o.header[:])
		o.skip = int64(binary.LittleEndian.Uint32(o.header[32:])) + crcSize
		o.blocks++
		o.filled = 0
	}
	return n
}

// Check is called after the last byte. It returns an error unless the object was written under key, its blocks are
// those of its index, and they hold the runs.
func (o *Outline) Check(key string, size int64, runs []Run) error {
	if int64(len(o.tail)) != o.tailSize() {
		return formatErr("the blocks do not end at the index")
	}
	end := len(o.tail) - footerSize
	f, err := decodeFooter(o.tail[end:], size)
	if err != nil {
		return err
	}
	err = f.checkKey(key)
	if err != nil {
		return err
	}
	index, err := decodeIndex(o.tail[:end], f.indexPos)
	if err != nil {
		return err
	}
	var digest uint64
	var header [blockHeaderSize]byte
	for _, b := range index {
		b.putHeader(header[:])
		digest = crc64.Update(digest, outlineTable, header[:])
	}
	if digest != o.digest {
		return formatErr("the blocks are not those of the index")
	}
	for _, run := range runs {
		if len(run.blocksIn(index)) == 0 {
			return fmt.Errorf("%w: stream %d lacks offsets from %d", errFormat, run.ID, run.Start)
		}
	}
	return nil
}
