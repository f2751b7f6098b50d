package stream

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"slices"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
)

// forwardBytes is the size of the GETs that stream a large run into its new object.
const forwardBytes = 4 << 20

// rewrittenBody is the objectstore.Body of a Rewriter's output.
type rewrittenBody struct {
	w        *Rewriter
	segments []bodySegment
	index    []block
	size     int64
	crc      uint32 // of all bytes

	open      block  // the block that repacked entries are added to
	openBytes []byte // its header and entries; nil if no block is open
}

// bodySegment is either bytes in memory or blocks that are fetched from source while the body is read.
type bodySegment struct {
	bytes  []byte
	source *Location
	blocks []block
}

// repack adds the entries of src that belong to its run and are not trimmed. They continue the open block if their
// offsets follow it.
func (b *rewrittenBody) repack(src loadedBlock) {
	next := src.block // next.start is the first offset that the next entry covers, with any compacted gap before it
	for p := src.content; len(p) > 0; {
		h := getEntryHeader(p)
		data, end := p[entryHeaderSize:][:h.length], h.base+int64(h.count)
		p = p[entryHeaderSize+len(data):]
		if src.kind == blockCheckpoint || end > max(src.run.Start, src.run.LogStart) && h.base < src.run.End {
			next.start = min(max(next.start, src.run.Start), h.base)
			b.addEntry(next, h, data, len(p))
		}
		next.start = end
	}
}

// addEntry adds an entry that covers the offsets from at.start on, in a block of at's stream, epoch and kind. more is
// how many bytes are expected to follow it.
func (b *rewrittenBody) addEntry(at block, h entryHeader, data []byte, more int) {
	o, size := &b.open, entryHeaderSize+len(data)
	if b.openBytes == nil || o.stream != at.stream || o.epoch != at.epoch || o.kind != at.kind ||
		o.end != at.start || len(b.openBytes)+size > rewriteBlockBytes {
		b.closeBlock()
		*o = block{stream: at.stream, epoch: at.epoch, kind: at.kind, start: at.start, maxTs: minTimestamp}
		b.openBytes = make([]byte, blockHeaderSize, blockHeaderSize+size+more+crcSize)
	}
	var header [entryHeaderSize]byte
	h.put(header[:])
	b.openBytes = append(append(b.openBytes, header[:]...), data...)
	o.end, o.entries, o.maxTs = h.base+int64(h.count), o.entries+1, max(o.maxTs, h.maxTs)
}

func (b *rewrittenBody) closeBlock() {
	if b.openBytes == nil {
		return
	}
	b.open.size = uint32(len(b.openBytes) + crcSize)
	b.open.putHeader(b.openBytes)
	p := binary.LittleEndian.AppendUint32(b.openBytes, crc32.Checksum(b.openBytes, castagnoli))
	b.addSegment(bodySegment{bytes: p}, b.open)
	b.openBytes = nil
}

// forward adds adjacent blocks of the object at source unchanged.
func (b *rewrittenBody) forward(source Location, blocks []block) {
	for len(blocks) > 0 {
		b.closeBlock()
		n := blocksPerGet(len(blocks), forwardBytes, func(i int) block { return blocks[i] })
		b.addSegment(bodySegment{source: new(source), blocks: blocks[:n]}, blocks[:n]...)
		blocks = blocks[n:]
	}
}

func (b *rewrittenBody) addSegment(s bodySegment, blocks ...block) {
	b.segments = append(b.segments, s)
	for _, bl := range blocks {
		bl.position = b.size
		b.index = append(b.index, bl)
		b.size += int64(bl.size)
		b.crc = crcAfterBlock(b.crc, bl.size)
	}
}

// finish adds the index and footer, after checking that a reader will accept them.
func (b *rewrittenBody) finish(seq uint64) error {
	b.closeBlock()
	if err := checkIndex(b.index, b.size); err != nil {
		return err
	}
	tail := appendIndex(nil, b.index)
	tail = footer{indexPos: b.size, indexLen: uint32(len(tail)), indexCRC: crc32.Checksum(tail, castagnoli),
		writer: b.w.Writer, seq: seq}.append(tail)
	b.addSegment(bodySegment{bytes: tail})
	b.size += int64(len(tail))
	b.crc = crc32.Update(b.crc, castagnoli, tail)
	return nil
}

// Size implements objectstore.Body.
func (b *rewrittenBody) Size() int64 { return b.size }

// CRC32C is for objectstore.KnownCRC32C.
func (b *rewrittenBody) CRC32C() uint32 { return b.crc }

// Replaces marks the body for objectstore.IsReplacement.
func (b *rewrittenBody) Replaces() bool { return b.w.Replacement }

// Open implements objectstore.Body.
func (b *rewrittenBody) Open(sc *host.Scope) io.Reader {
	return &rewrittenReader{body: b, sc: sc, segments: b.segments}
}

type rewrittenReader struct {
	body     *rewrittenBody
	sc       *host.Scope
	segments []bodySegment // not started yet
	current  []byte
}

func (r *rewrittenReader) Read(p []byte) (n int, err error) {
	for n < len(p) && err == nil {
		if len(r.current) == 0 {
			err = r.advance()
		}
		copied := copy(p[n:], r.current)
		n, r.current = n+copied, r.current[copied:]
	}
	return n, err
}

func (r *rewrittenReader) advance() error {
	if len(r.segments) == 0 {
		return io.EOF
	}
	s := r.segments[0]
	if s.source != nil {
		blocks, err := r.body.w.readBlocks(r.sc, *s.source, s.blocks)
		if errors.Is(err, ErrDamaged) {
			return objectstore.Terminal(err)
		} else if err != nil {
			return err
		}
		s.bytes = slices.Concat(blocks...)
	}
	r.current = s.bytes
	r.segments = r.segments[1:]
	return nil
}
